/** npm packages with native code. They stay in node_modules, and all others are joined into dist/cli. */
export const NATIVE_PACKAGES = ['rocksdb', 'fuse-native', 'koffi', 'snappy'];
