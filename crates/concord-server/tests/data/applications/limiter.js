// rate-limiter-flexible: of ten requests at once, as many pass as there are points.
const assert = require('assert');
const Redis = require('ioredis');
const { RateLimiterRedis } = require('rate-limiter-flexible');

(async () => {
  const limiter = new RateLimiterRedis({ storeClient: new Redis(process.env.URL), points: 4, duration: 60 });
  const requests = Array.from({ length: 10 }, () => limiter.consume('visitor'));
  const outcomes = await Promise.allSettled(requests);
  const errors = outcomes.filter(({ reason }) => reason instanceof Error);
  assert.deepStrictEqual(errors, []);
  assert.strictEqual(outcomes.filter(({ status }) => status === 'fulfilled').length, 4);
})().then(() => process.exit(0), (error) => { console.error(error); process.exit(1); });
