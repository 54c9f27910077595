/** Called after `bytes` more bytes of the step `what`. Also called with 0 between two renames. */
export type OnProgress = (what: string, bytes: number) => void;
