import { RoostError } from '../../overlay/index.ts'
import type { FileEntry } from '../service/index.ts'

type EntryMode = Pick<FileEntry, 'type' | 'mode'>

const OCTAL = /^[0-7]{3,4}$/
const CLAUSE = /^([ugoa]*)([-+=])([rwxXt]*)$/

/** The mode bits selected by each letter before the operator. */
const CLASS_BITS: Readonly<Record<string, number>> = { u: 0o700, g: 0o070, o: 0o1007, a: 0o1777 }
const RIGHTS: Readonly<Record<string, number>> = { r: 0o444, w: 0o222, x: 0o111, t: 0o1000 }
/** The bits that a clause without `u`, `g`, `o` or `a` does not affect. */
const UMASK = 0o022

/**
 * Parses a `chmod` mode such as `640` or `g+rwX,o=` into a function that computes an entry's new mode. Follows
 * POSIX.1-2024 (chmod, Extended Description), but allows only one operator per clause and supports neither `s` nor
 * copying permissions. Throws `USAGE` for anything else.
 */
export function modeChange(text: string): (entry: EntryMode) => number {
  if (OCTAL.test(text)) return () => Number.parseInt(text, 8)
  const clauses = text.split(',').map((clause) => {
    const [, whose, sign, rights] = CLAUSE.exec(clause) ?? []
    if (sign !== undefined) return { whose: whose!, sign, rights: rights! }
    throw new RoostError('USAGE', `invalid mode ${text}`, {
      hint: 'use three or four octal digits (640) or a symbolic mode (g+rwX,o-rwx)',
    })
  })
  return ({ type, mode: before }) =>
    clauses.reduce((mode, { whose, sign, rights }) => {
      const isSearched = type === 'directory' || (mode & 0o111) !== 0
      const meant = bitsOf(whose || 'a', CLASS_BITS)
      const bits = bitsOf(rights.replaceAll('X', isSearched ? 'x' : ''), RIGHTS) & meant & ~(whose ? 0 : UMASK)
      return sign === '-' ? mode & ~bits : (sign === '=' ? mode & ~meant : mode) | bits
    }, before)
}

function bitsOf(letters: string, table: Readonly<Record<string, number>>): number {
  return Array.from(letters).reduce((bits, letter) => bits | table[letter]!, 0)
}
