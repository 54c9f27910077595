/** `2026-05-31 17:05:09`, in the time zone of the user. */
export function timeText(time: Date): string {
  const two = (n: number): string => String(n).padStart(2, '0');
  const day = [time.getFullYear(), two(time.getMonth() + 1), two(time.getDate())].join('-');
  return `${day} ${[time.getHours(), time.getMinutes(), time.getSeconds()].map(two).join(':')}`;
}

/** Of the zone of the user. `--at` reads a time without an offset as UTC. */
export function offsetText(time: Date): string {
  const minutes = -time.getTimezoneOffset();
  const offset = new Date(Math.abs(minutes) * 60_000).toISOString().slice(11, 16);
  return minutes === 0 ? '' : `${minutes < 0 ? '-' : '+'}${offset}`;
}

export const zonedText = (time: Date): string => timeText(time) + offsetText(time);

/** The time of a moment. Without its fraction, it would name an earlier one. */
export function whenText(time: Date): string {
  const fraction = time.toISOString().slice(-5, -1);
  return `${timeText(time)}${fraction}${offsetText(time)}`;
}

export const isoTime = (seconds: number): string => new Date(seconds * 1000).toISOString();

/** `2026-05-31 17:05 UTC` for a time in the form of ISO 8601. */
export const utcMinute = (iso: string): string => `${iso.slice(0, 16).replace('T', ' ')} UTC`;
