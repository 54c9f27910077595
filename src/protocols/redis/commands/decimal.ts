import { ReplyError } from '../resp/reply.ts';

/** A decimal number: digits / 10^scale. Sums are exact, as those of Redis are for usual numbers. */
interface Decimal {
  readonly digits: bigint;
  readonly scale: number;
}

const DECIMAL = /^([+-]?)(\d*)(?:\.(\d*))?(?:[eE]([+-]?\d{1,4}))?$/;
/** Digits after the point that a sum keeps, as in Redis. */
const SCALE_MAX = 17;
const EXPONENT_MAX = 308;

function parse(text: string): Decimal {
  const found = DECIMAL.exec(text);
  const [, sign = '', whole = '', fraction = '', exponent = '0'] = found ?? [];
  const scale = fraction.length - Number(exponent);
  if (whole + fraction === '' || text.length > 400 || Math.abs(scale) > EXPONENT_MAX) {
    throw new ReplyError('ERR value is not a valid float');
  }
  const digits = BigInt(`${sign === '-' ? '-' : ''}${whole}${fraction}`);
  return scale < 0 ? { digits: digits * 10n ** BigInt(-scale), scale: 0 } : { digits, scale };
}

const scaled = ({ digits, scale }: Decimal, to: number): bigint => digits * 10n ** BigInt(to - scale);

/** The sum of two decimal numbers, without zeros at its end. Throws ReplyError. */
export function addDecimals(a: string, b: string): string {
  const [x, y] = [parse(a), parse(b)];
  let scale = Math.max(x.scale, y.scale);
  let sum = scaled(x, scale) + scaled(y, scale);
  if (scale > SCALE_MAX) {
    const cut = 10n ** BigInt(scale - SCALE_MAX);
    const half = sum < 0n ? -cut / 2n : cut / 2n;
    sum = (sum + half) / cut;
    scale = SCALE_MAX;
  }
  const digits = (sum < 0n ? -sum : sum).toString().padStart(scale + 1, '0');
  const whole = digits.slice(0, digits.length - scale);
  const fraction = digits.slice(digits.length - scale).replace(/0+$/, '');
  return `${sum < 0n ? '-' : ''}${whole}${fraction === '' ? '' : `.${fraction}`}`;
}
