import js from "@eslint/js";
import globals from "globals";

export default [
    js.configs.recommended,
    { files: ["node/http/console/**", "deploy/manual/theme/**"], languageOptions: { globals: globals.browser } },
    { ignores: ["node/http/console/**", "deploy/manual/theme/**"], languageOptions: { globals: globals.node } },
];
