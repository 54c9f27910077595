/** The output of commands that have --dry-run. */

export interface DryRunFlags {
  readonly dryRun?: boolean;
}

/** Such as `deleted` or `would delete`. */
export const didOrWould = ({ dryRun }: DryRunFlags, did: string, verb: string): string =>
  dryRun === true ? `would ${verb}` : did;

/** The field that marks the JSON of a dry run. */
export const dryRunJson = ({ dryRun }: DryRunFlags): DryRunFlags => (dryRun === true ? { dryRun } : {});
