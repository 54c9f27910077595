/** One fact about a cluster or a machine, and what to do about it. */
export interface Finding {
  readonly state: 'ok' | 'note' | 'warning' | 'failure';
  readonly what: string;
  readonly advice?: string;
  /** Names the problem while the figures in `what` change. Default: `what`. */
  readonly topic?: string;
  /** A risk that is no reason to wait before the restart of a server. */
  readonly isUpkeep?: boolean;
}

export const about = (topic: string, finding: Finding): Finding => ({ ...finding, topic });

export const ok = (what: string): Finding => ({ state: 'ok', what });
export const note = (what: string, advice: string): Finding => ({ state: 'note', what, advice });
export const warning = (what: string, advice: string): Finding => ({ state: 'warning', what, advice });
export const failure = (what: string, advice: string): Finding => ({ state: 'failure', what, advice });

export const lineOf = ({ what, advice }: Finding): string =>
  advice === undefined ? what : `${what}; ${advice}`;
