/** The option that gives a mount each mode on every kernel. */
const MODE_OPTIONS = { 'write-behind': 'async', synchronous: 'durable=always' } as const;

export type Mode = keyof typeof MODE_OPTIONS;

/** The mode of the POSIX suites, which RINGFS_TEST_MODE chooses. */
function modeOfSuites(): Mode {
  const mode = process.env['RINGFS_TEST_MODE'] ?? 'write-behind';
  if (Object.hasOwn(MODE_OPTIONS, mode)) return mode as Mode;
  throw new Error(`RINGFS_TEST_MODE must be ${Object.keys(MODE_OPTIONS).join(' or ')}`);
}

export const modeOption = (mode = modeOfSuites()): string => MODE_OPTIONS[mode];
