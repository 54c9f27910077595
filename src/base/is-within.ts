/** Whether `inner` is `outer` or lies below it. Both are absolute and normalized. */
export const isWithin = (inner: string, outer: string): boolean =>
  inner === outer || inner.startsWith(outer === '/' ? outer : `${outer}/`);
