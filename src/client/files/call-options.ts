export interface CallOptions {
  /** Ends the call. */
  readonly signal?: AbortSignal | undefined;
}
