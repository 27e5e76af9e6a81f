import { RoostError } from '../../overlay/index.ts'
import type { FileEntry } from '../service/index.ts'

type Moded = Pick<FileEntry, 'type' | 'mode'>

const OCTAL = /^[0-7]{3,4}$/
const CLAUSE = /^([ugoa]*)([-+=])([rwxXt]*)$/

/** The bits that each letter before the sign is about, and each behind it. */
const WHOSE: Readonly<Record<string, number>> = { u: 0o700, g: 0o070, o: 0o1007, a: 0o1777 }
const RIGHTS: Readonly<Record<string, number>> = { r: 0o444, w: 0o222, x: 0o111, t: 0o1000 }
/** What a clause that names nobody leaves alone. */
const UMASK = 0o022

/**
 * What a mode of `chmod` makes of the one that a thing has: `640`, or `g+rwX,o=` (POSIX.1-2024, chmod, Extended Description; with one sign a clause, and without
 * `s` and the copying of rights). `USAGE` for anything else.
 */
export function modeChange(text: string): (thing: Moded) => number {
  if (OCTAL.test(text)) return () => Number.parseInt(text, 8)
  const clauses = text.split(',').map((clause) => {
    const [, whose, sign, rights] = CLAUSE.exec(clause) ?? []
    if (sign !== undefined) return { whose: whose!, sign, rights: rights! }
    throw new RoostError('USAGE', `${text} is no mode`, {
      hint: 'write it as three or four octal digits, 640, or as what changes, g+rwX,o-rwx',
    })
  })
  return ({ type, mode: before }) =>
    clauses.reduce((mode, { whose, sign, rights }) => {
      const isSearched = type === 'directory' || (mode & 0o111) !== 0
      const meant = bitsOf(whose || 'a', WHOSE)
      const bits = bitsOf(rights.replaceAll('X', isSearched ? 'x' : ''), RIGHTS) & meant & ~(whose ? 0 : UMASK)
      return sign === '-' ? mode & ~bits : (sign === '=' ? mode & ~meant : mode) | bits
    }, before)
}

function bitsOf(letters: string, table: Readonly<Record<string, number>>): number {
  return Array.from(letters).reduce((bits, letter) => bits | table[letter]!, 0)
}
