/** Parses a share such as `0.01` or `1%`. Returns NaN for anything else. */
export function parseShare(text: string): number {
  const [, digits, exponent = '0', percent] = /^([-+]?(?:\d+\.?\d*|\.\d+))(?:e([-+]?\d+))?(\s?%)?$/i.exec(text) ?? []
  // Dividing by 100 would make 0.7% differ from 0.007 in the last bit, which can change a run.
  return Number(`${digits}e${Number(exponent) - (percent ? 2 : 0)}`)
}

/** Returns a value as a number if it is one, so that `1%` equals `0.01`. */
export function plainValue(text: string): number | string {
  const number = parseShare(text)
  return Number.isNaN(number) ? text : number
}

/** Parses a rate such as `10Mbit` or `10Mbps` into bits per second. Returns NaN for anything else. */
export function parseBitRate(text: string): number {
  const [, digits, prefix = ''] = /^(\d{1,9}(?:\.\d+)?) ?([kKmMgG]?)(?:bit|bps)$/.exec(text) ?? []
  return Number(digits) * 1_000 ** ['', 'k', 'm', 'g'].indexOf(prefix.toLowerCase())
}
