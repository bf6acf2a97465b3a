// BullMQ with 10,000 jobs. Prints one line for each result, for a comparison between servers.
const { FlowProducer, Queue, Worker } = require('bullmq');

const JOBS = 10000;
const url = new URL(process.env.URL);
const connection = { host: url.hostname, port: Number(url.port) };
const jobs = Array.from({ length: JOBS }, (_, n) => ({ name: 'job', data: { n } }));

const report = (name, value) => console.log(name, JSON.stringify(value));
const counts = (queue) => queue.getJobCounts('wait', 'active', 'completed', 'failed', 'waiting-children');

// Runs a worker until it has completed `count` jobs, and returns the result of the last one.
async function work(name, count, processor, options = {}) {
  // Locks must outlast the delays of a busy machine.
  const worker = new Worker(name, processor, { connection, concurrency: 200, lockDuration: 600000, ...options });
  let completed = 0;
  const last = await new Promise((resolve, reject) => {
    worker.on('completed', (_, result) => ++completed === count && resolve(result));
    worker.on('failed', (_, error) => reject(error));
    worker.on('error', reject);
  });
  await worker.close();
  return last;
}

async function main() {
  const [parts, totals] = ['parts', 'totals'].map((name) => new Queue(name, { connection }));
  await parts.addBulk(jobs);
  report('addBulk', await counts(parts));
  report('getWaiting', (await parts.getWaiting()).length);
  await parts.drain();
  report('drain', await counts(parts));

  await parts.addBulk(jobs);
  report('clean', [(await parts.clean(0, 0, 'wait')).length, await counts(parts)]);

  const children = jobs.map((job) => ({ ...job, queueName: 'parts' }));
  const flow = await new FlowProducer({ connection }).add({ name: 'total', queueName: 'totals', children });
  report('flow', [await flow.job.getDependenciesCount(), await counts(parts), await counts(totals)]);
  await work('parts', JOBS, async (job) => job.data.n);
  const sum = async (job) => Object.values(await job.getChildrenValues()).reduce((a, b) => a + b);
  report('completed', [await work('totals', 1, sum), await counts(parts), await counts(totals)]);

  await parts.add('job', { n: 0 });
  await work('parts', 1, async () => 0, { removeOnComplete: { count: 100 } });
  report('removeOnComplete', await counts(parts));
}

main().then(() => process.exit(0), (error) => { console.error(error); process.exit(1); });
