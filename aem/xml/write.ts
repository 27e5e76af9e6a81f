import { RoostError } from '../../overlay/index.ts'

export const XML_DECLARATION = '<?xml version="1.0" encoding="UTF-8"?>\n'

/** Builds an element that contains text, or child elements on separate lines. */
export function tag(
  name: string,
  inner: string | readonly string[],
  attributes: Readonly<Record<string, string>> = {},
): string {
  const start = [name, ...Object.entries(attributes).map(([key, value]) => `${key}="${escaped(value)}"`)].join(' ')
  if (inner.length === 0) return `<${start}/>`
  return typeof inner === 'string' ? `<${start}>${inner}</${name}>` : `<${start}>\n${inner.join('\n')}\n</${name}>`
}

/** Characters that XML cannot represent, even with escapes. */
// oxlint-disable-next-line no-control-regex
const UNWRITABLE = /[\u0000-\u0008\u000B\u000C\u000E-\u001F\uFFFE\uFFFF]/

export function escaped(text: string): string {
  if (UNWRITABLE.test(text) || !text.isWellFormed())
    throw new RoostError('JOB_FIELD_UNSUPPORTED', 'the job contains a character that XML cannot represent', {
      hint: 'use `--to yaml` or `--to jdl`',
    })
  return text.replaceAll(/[&<>"\r]/g, (character) => `&#${character.charCodeAt(0)};`)
}

/** Replaces the characters that XML cannot represent with U+FFFD. */
export function writable(text: string): string {
  return text.toWellFormed().replaceAll(new RegExp(UNWRITABLE, 'g'), '\uFFFD')
}
