// ESLint's recommended rules. This file is CommonJS, so that NODE_PATH can lead it to build/node.
const js = require("@eslint/js");
const globals = require("globals");

module.exports = [
  js.configs.recommended,
  { ignores: ["src/**"], languageOptions: { globals: globals.node } },
  { files: ["src/**/*.js"], languageOptions: { ecmaVersion: 2022, globals: globals.browser } },
];
