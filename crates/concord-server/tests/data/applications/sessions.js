// connect-redis with express-session: a visitor is known again.
const assert = require('assert');
const http = require('http');
const { createClient } = require('redis');
const session = require('express-session');
// connect-redis is only an ES module, and `import` ignores NODE_PATH. It is installed beside express-session.
const manifest = require('module').findPackageJSON('connect-redis', require.resolve('express-session'));
const { RedisStore } = require(require('path').join(manifest, '..', require(manifest).exports['.'].import));

(async () => {
  const client = await createClient({ url: process.env.URL }).connect();
  const known = session({ store: new RedisStore({ client }), secret: 'x', resave: false, saveUninitialized: false });
  const server = http.createServer((request, response) => known(request, response, () => {
    request.session.visits = (request.session.visits || 0) + 1;
    response.end(`${request.session.visits}`);
  }));
  await new Promise((done) => server.listen(0, '127.0.0.1', done));
  const url = `http://127.0.0.1:${server.address().port}`;
  const first = await fetch(url);
  const cookie = first.headers.get('set-cookie').split(';')[0];
  assert.strictEqual(await (await fetch(url, { headers: { cookie } })).text(), '2');
  assert.strictEqual(await (await fetch(url)).text(), '1');
})().then(() => process.exit(0), (error) => { console.error(error); process.exit(1); });
