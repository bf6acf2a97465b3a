// Bull with 10,000 jobs. Prints one line for each result, for a comparison between servers.
const Queue = require('bull');

const JOBS = 10000;
const url = new URL(process.env.URL);
const redis = { host: url.hostname, port: Number(url.port) };
const jobs = Array.from({ length: JOBS }, (_, n) => ({ data: { n } }));

const report = (name, value) => console.log(name, JSON.stringify(value));
// `clean` removes only jobs that are older than the current millisecond.
const age = () => new Promise((resolve) => setTimeout(resolve, 5));

// Resolves with the sum of the results of the next `count` jobs.
function completion(queue, count) {
  let [completed, sum] = [0, 0];
  return new Promise((resolve, reject) => {
    queue.on('completed', (_, result) => {
      sum += result;
      if (++completed === count) resolve(sum);
    });
    queue.on('failed', (_, error) => reject(error));
    queue.on('error', reject);
  });
}

async function main() {
  // Locks must outlast the delays of a busy machine.
  const queue = new Queue('orders', { redis, settings: { lockDuration: 600000, stalledInterval: 600000 } });
  await queue.addBulk(jobs);
  report('addBulk', await queue.getJobCounts());
  await queue.empty();
  report('empty', await queue.getJobCounts());

  await queue.addBulk(jobs);
  const all = completion(queue, JOBS);
  queue.process(100, async (job) => job.data.n);
  report('completed', [await all, await queue.getJobCounts()]);

  const last = completion(queue, 1);
  await queue.add({ n: 0 }, { removeOnComplete: JOBS / 2 });
  await last;
  report('removeOnComplete', await queue.getJobCounts());
  await age();
  report('clean', [(await queue.clean(0, 'completed')).length, await queue.getJobCounts()]);
  report('keys', (await queue.client.keys('bull:orders:*')).length);
}

main().then(() => process.exit(0), (error) => { console.error(error); process.exit(1); });
