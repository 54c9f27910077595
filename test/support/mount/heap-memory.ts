import type { SharedMemory } from '../../../src/ports/shared-memory.ts';

/** Shared memory on the heap. A copy stands for what a killed process leaves. */
export class HeapMemory implements SharedMemory {
  readonly regions = new Map<string, Uint8Array>();
  isFull = false;

  get bytes(): number {
    return [...this.regions.values()].reduce((sum, { length }) => sum + length, 0);
  }

  names(): string[] {
    return [...this.regions.keys()];
  }

  create(name: string, bytes: number): Uint8Array | undefined {
    if (this.isFull) return undefined;
    this.regions.set(name, new Uint8Array(bytes));
    return this.open(name);
  }

  open(name: string): Uint8Array | undefined {
    return this.regions.get(name);
  }

  remove(name: string): void {
    this.regions.get(name)?.fill(0xdd);
    this.regions.delete(name);
  }

  copy(): HeapMemory {
    const copy = new HeapMemory();
    for (const [name, bytes] of this.regions) copy.regions.set(name, bytes.slice());
    copy.isFull = this.isFull;
    return copy;
  }
}
