// The rules of `make lint-javascript`, for the whole repository.

import js from "@eslint/js";
import globals from "globals";

const PAGES = ["internal/app/webapp/**", "examples/own-app/web/**"];

export default [
  js.configs.recommended,
  { rules: { eqeqeq: "error", "no-var": "error", "prefer-const": "error" } },
  { files: PAGES, languageOptions: { globals: globals.browser } },
  { ignores: PAGES, languageOptions: { globals: globals.nodeBuiltin } },
  // These tests run in Node, and pass functions to the browser.
  { files: ["internal/app/webapp/test/**"], languageOptions: { globals: globals.nodeBuiltin } },
];
