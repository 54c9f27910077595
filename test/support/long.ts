/** For seeds, rounds and load, of which `npm run test:long` has more. No case may depend on it. */
export const orLong = (usual: number, long: number): number => (process.env['RINGFS_LONG'] ? long : usual);
