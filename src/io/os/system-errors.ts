/** For `catch`: errors of Node.js with these codes become undefined. Others are thrown again. */
export const unlessCode =
  (...codes: readonly string[]) =>
  (error: NodeJS.ErrnoException): undefined => {
    if (!codes.includes(error.code ?? '')) throw error;
  };

/** For `catch`: a missing file gives `value`. */
export const ifGone =
  <T>(value: T) =>
  (error: NodeJS.ErrnoException): T => {
    if (error.code === 'ENOENT') return value;
    throw error;
  };
