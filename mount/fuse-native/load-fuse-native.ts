import { MountError } from '../mount-point.ts';

/** Loaded on demand, because the package needs libfuse 2 on the machine. Throws MountError. */
export async function loadFuseNative(): Promise<typeof import('fuse-native').default> {
  try {
    const { default: Fuse } = await import('fuse-native');
    // umountPath() unmounts. The package then only has to release its native side.
    Fuse.unmount = (_directory, done) => done(null);
    return Fuse;
  } catch (error) {
    // npm leaves the package out if it cannot be loaded while RingFS is installed.
    const isLeftOut = (error as NodeJS.ErrnoException).code === 'ERR_MODULE_NOT_FOUND';
    const advice = `install libfuse 2 (apt install libfuse2 fuse3)${isLeftOut ? ', then RingFS again' : ''}`;
    throw new MountError(
      'failed',
      `the driver fuse-native cannot be loaded; ${advice}, or use the driver devfuse on Linux`,
      { cause: error },
    );
  }
}
