// Runs the steps with ioredis: PORT STEPS.
const { deepStrictEqual } = require("node:assert");
const Redis = require("ioredis");

(async () => {
  const client = new Redis(Number(process.argv[2]));
  await client.flushall();
  for (const [call, expected] of require(process.argv[3])) {
    deepStrictEqual(await client.call(...call), expected, call.join(" "));
  }
  client.disconnect();
  console.log(`ioredis ${require("ioredis/package.json").version}`);
})();
