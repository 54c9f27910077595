import type { MountFlags } from '../../../mount/front-end.ts';
import type { Driver } from './mount-driver.ts';

export const FUSE_NATIVE_LOSES =
  'locks hold on this mount only, appends of two mounts can overwrite each other, tar x loses times, and it is slower';

export interface MountOutcome {
  readonly driver: Driver;
  readonly isRoot: boolean;
  /** Other users have access. */
  readonly allowOther: boolean;
  /** Why no other process could take the mount over, although that was wanted. */
  readonly takeoverLimit?: string | undefined;
}

/** What a mount lacks of what was asked for, or of a mount by root. Each is a short sentence. */
export function limitsOfMount(
  wanted: MountFlags & { readonly allowOther: boolean },
  { driver, isRoot, allowOther, takeoverLimit }: MountOutcome,
): string[] {
  const limits: string[] = [];
  if (driver === 'fuse-native') limits.push(FUSE_NATIVE_LOSES);
  if (wanted.allowOther && !allowOther) {
    const need = driver === 'devfuse' ? 'user_allow_other in /etc/fuse.conf' : 'root or the driver devfuse';
    limits.push(`other users have no access: allow_other needs ${need}`);
  }
  if (!isRoot && (wanted.noSuid === false || wanted.noDev === false)) {
    limits.push('nosuid and nodev stay: only root can lift them');
  }
  if (takeoverLimit !== undefined) limits.push(`it survives no crash or upgrade: ${takeoverLimit}`);
  return limits;
}

/** For a ready line. `limits` comes from another process, which may be of another release. */
export function driverText(driver: unknown, limits: unknown): string {
  return `driver ${String(driver)}${Array.isArray(limits) && limits.length > 0 ? ` (${limits.join('; ')})` : ''}`;
}
