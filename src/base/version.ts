/** The version in package.json. The library cannot read that file once a program has bundled it. */
export const VERSION = '0.5.0';
