/** A refusal, or damage in a repository. The texts are for people. */
export class BackupError extends Error {
  override readonly name = 'BackupError';
  readonly hint: string | undefined;

  constructor(message: string, hint?: string) {
    super(message);
    this.hint = hint;
  }
}

/** The target of a restore exists, and is no empty directory. */
export class TargetInUse extends BackupError {}

/** An object is missing, or does not match its hash. */
export class DamageError extends BackupError {
  constructor(message: string) {
    super(message, 'see what is affected with: ringfs backup verify');
  }
}

/** Another run has the lock of the place, or had it when it was killed. */
export class PlaceBusy extends BackupError {}
