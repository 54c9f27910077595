/** The optional mechanisms of write-behind. Each is a flag of `Hello`, and a mount option. */
export const MECHANISMS = ['file_delegations', 'time_slices', 'downgrades', 'shared_files'] as const;
export type Mechanism = (typeof MECHANISMS)[number];

export const switchedOff = (switches: Record<Mechanism, 'on' | 'off'>): Mechanism[] =>
  MECHANISMS.filter((name) => switches[name] === 'off');
