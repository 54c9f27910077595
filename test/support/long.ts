/** `npm run test:long` repeats the seeded tests more often than `npm test` has time for. */
export const orLong = (usual: number, long: number): number => (process.env['RINGFS_LONG'] ? long : usual);
