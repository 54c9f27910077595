/** `ringfs leave` moves what it keeps into folders with such names. */
export const isLeftFolder = (name: string): boolean => /^left-[\d-]+$/.test(name);
