// Bull: a worker takes jobs that another client adds, one of them later.
const assert = require('assert');
const Queue = require('bull');

(async () => {
  const place = new URL(process.env.URL);
  const redis = { host: place.hostname, port: Number(place.port) };
  const [shop, worker] = [new Queue('shop', { redis }), new Queue('shop', { redis })];
  worker.process(async (job) => job.data.price * 2);
  const jobs = [await shop.add({ price: 21 }), await shop.add({ price: 4 }, { delay: 50 })];
  assert.deepStrictEqual(await Promise.all(jobs.map((job) => job.finished())), [42, 8]);
  assert.strictEqual((await shop.getJobCounts()).completed, 2);
})().then(() => process.exit(0), (error) => { console.error(error); process.exit(1); });
