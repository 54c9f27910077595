import { VolumeError } from '../volume-error.ts';

/** A call goes on after its caller's time limit. Its repetition must not run beside it. */
export class UnderWay {
  readonly #subjects = new Set<string>();

  async alone<T>(subject: string, work: () => Promise<T>): Promise<T> {
    if (this.#subjects.has(subject)) {
      throw new VolumeError('ABORTED', `an earlier call for ${subject} is still at work`, 'wait for it');
    }
    this.#subjects.add(subject);
    try {
      return await work();
    } finally {
      this.#subjects.delete(subject);
    }
  }
}
