import { ATTRIBUTE_BYTES_MAX } from '../protocol/index.ts'
import { errnoOf, FuseError, xattrReply, type Header, type Operations } from './fuse/index.ts'
import { writable, type Session } from './session/index.ts'

const PREFIX = 'user.'
/** Created once, because the kernel and `ls` ask for security attributes of every file. */
const UNSUPPORTED = new FuseError('ENOTSUP')
const [XATTR_CREATE, XATTR_REPLACE] = [1, 2]

/**
 * Presents the attributes of `roost fs attr` in the `user` namespace. `idOf` converts the kernel's node ids, and
 * `checkPath` runs before each change.
 */
export function extendedAttributes(
  session: Session,
  idOf: (node: number) => number,
  checkPath: (header: Header) => Promise<void>,
): Pick<Operations, `${'get' | 'set' | 'list' | 'remove'}xattr`> {
  const read = async (node: number): Promise<Map<string, Uint8Array>> =>
    new Map(Object.entries((await session.view(idOf(node), { type: 'details' })).attributes ?? {}))
  const require = async (node: number, key: string): Promise<Uint8Array> => {
    const value = (await read(node)).get(key)
    if (!value) throw new FuseError('ENODATA')
    return value
  }
  return {
    getxattr: async ({ name, size }, { node }) => xattrReply(await require(node, keyOf(name)), size),
    async listxattr({ size }, { node }) {
      const keys = [...(await read(node)).keys()].filter((key) => !key.includes('\0'))
      return xattrReply(Buffer.from(keys.map((key) => `${PREFIX}${key}\0`).join('')), size)
    },
    async setxattr({ name, value, flags }, header) {
      const { node } = header
      const [key, place] = [keyOf(name), writable(idOf(node))]
      if (value.length > ATTRIBUTE_BYTES_MAX) throw new FuseError('E2BIG')
      await checkPath(header)
      if (flags & XATTR_REPLACE) await require(node, key)
      if (flags & XATTR_CREATE && (await read(node)).has(key)) throw new FuseError('EEXIST')
      await session
        .commit({ type: 'set-attributes', place, given: { [key]: value }, gone: [] })
        .catch((thrown: unknown) => {
          throw errnoOf(thrown) === 'EDQUOT' ? new FuseError('ENOSPC') : thrown
        })
    },
    async removexattr({ name }, header) {
      const [{ node }, key] = [header, keyOf(name)]
      await checkPath(header)
      await require(node, key)
      await session.commit({ type: 'set-attributes', place: writable(idOf(node)), given: {}, gone: [key] })
    },
  }
}

function keyOf(name: string): string {
  if (!name.startsWith(PREFIX)) throw UNSUPPORTED
  if (name === PREFIX) throw new FuseError('EINVAL')
  return name.slice(PREFIX.length)
}
