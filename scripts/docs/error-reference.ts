import { ERROR_CODES } from '../../overlay/index.ts'
import { withGeneratedPart } from './pages.ts'

/** Returns the text of docs/reference/errors.md, with one row per error code. */
export function errorReference(): string {
  const rows = [
    ['Code', 'Exit', 'Meaning'],
    ['---', '---', '---'],
    ...Object.entries(ERROR_CODES).map(([code, { exit, meaning }]) => [`\`${code}\``, `${exit}`, meaning]),
  ]
  const lines = rows.map((cells) => `| ${cells.map((cell) => cell.replaceAll('|', '\\|')).join(' | ')} |`)
  return withGeneratedPart('reference/errors.md', lines.join('\n'))
}
