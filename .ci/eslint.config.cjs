// The rules of .ci/lint for JavaScript.
const js = require('@eslint/js');
const globals = require('globals');

module.exports = [
  js.configs.recommended,
  // The scripts of an HTML report are concatenated. Each declares the names that it shares in
  // `global` and `exported` comments.
  { files: ['**/*.js'], languageOptions: { sourceType: 'script', globals: globals.browser } },
  {
    files: ['**/tests/data/**/*.js', '**/examples/**/*.js', '**/*.cjs'],
    languageOptions: { sourceType: 'commonjs', globals: globals.node },
  },
];
