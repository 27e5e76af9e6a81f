import { NAME_BYTES_MAX, utf8Bytes } from '../catalog/index.ts'

const MACHINE_CHARS_MAX = 64
/** A longer suffix does not count as a file extension, and is shortened with the rest of the name. */
const EXTENSION_BYTES_MAX = 32

/**
 * Returns `STEM.conflict-MACHINE.EXT`, with `-NUMBER` after the machine from 2 on. It shortens the stem until the name
 * fits with `spareBytes` more.
 */
export function conflictName(name: string, machine: string, number = 1, spareBytes = 0): string {
  const dot = name.lastIndexOf('.')
  const extension = dot > 0 && utf8Bytes(name.slice(dot)) <= EXTENSION_BYTES_MAX ? name.slice(dot) : ''
  const label = machine.replaceAll(/[^\w.-]/g, '_').slice(0, MACHINE_CHARS_MAX)
  const ending = `.conflict-${label}${number > 1 ? `-${number}` : ''}${extension}`
  const stem = Array.from(name.slice(0, name.length - extension.length))
  while (utf8Bytes(stem.join('') + ending) + spareBytes > NAME_BYTES_MAX) stem.pop()
  return stem.join('') + ending
}
