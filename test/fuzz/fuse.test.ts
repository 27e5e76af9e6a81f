import { constants } from 'node:os'
import { expect, test } from 'vitest'
import { seededRng } from '../../overlay/index.ts'
import { answer } from '../../xfs/mount/fuse/index.ts'
import { SEED, sweep } from '../support/seed.ts'
import { MemoryVolume } from '../xfs/mount/memory-mount.ts'
import { mutateBytes } from './mutate-bytes.ts'

/** Sends mutated kernel requests through the parser to a file system on a real catalog. */

/** Encodes a request. A number is a 32-bit field, a bigint a 64-bit field, and a string a name. */
function request(opcode: number, node: bigint, ...body: (number | bigint | string)[]): Buffer {
  const fields = [0, opcode, 77n, node, 0, 0, 0, 0, ...body].map((field) =>
    typeof field === 'string'
      ? Buffer.from(`${field}\0`, 'latin1')
      : Buffer.from((typeof field === 'number' ? Uint32Array.of(field) : BigUint64Array.of(field)).buffer),
  )
  const bytes = Buffer.concat(fields)
  bytes.writeUInt32LE(bytes.length)
  return bytes
}

/** A valid session, in which the file is node 2 and all handles are 1. */
const SESSION = [
  request(26, 0n, 7, 39, 131_072, 0xffff_ffff),
  request(35, 1n, 2, 0o100644, 0, 0, 'file'),
  request(27, 1n, 0, 0),
  request(1, 1n, 'file'),
  request(3, 2n, 0, 0, 0n),
  request(4, 2n, 0x7f, 0, 1n, 5n, 0n, 1n, 2n, 3n, 0, 0, 0, 0o600, 0, 5, 6, 0),
  request(6, 1n, 'link', 'file'),
  request(5, 3n),
  request(8, 1n, 0o010644, 0, 0, 0, 'fifo'),
  request(9, 1n, 0o755, 0, 'directory'),
  request(13, 1n, 2n, 'second'),
  request(12, 1n, 1n, 'second', 'third'),
  request(45, 1n, 1n, 1, 0, 'third', 'second'),
  request(10, 1n, 'second'),
  request(11, 1n, 'directory'),
  request(14, 2n, 2, 0),
  request(16, 2n, 1n, 3n, 5, 0, 0n, 2, 0, 'data'),
  request(15, 2n, 1n, 0n, 4_096, 0, 0n, 0, 0),
  request(43, 2n, 1n, 0n, 64n, 0, 0),
  request(17, 1n),
  request(21, 2n, 2, 0, 'user.a', 'b'),
  request(22, 2n, 64, 0, 'user.a'),
  request(23, 2n, 64, 0),
  request(24, 2n, 'user.a'),
  ...[28, 44].map((opcode) => request(opcode, 1n, 1n, 0n, 4_096, 0, 0n, 0, 0)),
  ...[31, 32, 33].map((opcode) => request(opcode, 2n, 1n, 9n, 0n, 99n, 1, 0, 0, 0)),
  ...[20, 30].map((opcode) => request(opcode, 2n, 1n, 0, 0)),
  request(25, 2n, 1n, 0, 0, 9n),
  ...[18, 29].map((opcode) => request(opcode, 2n, 1n, 0, 0, 0n)),
]

/** Returns a function that sends a request and returns its errno, after checking the form of the reply. */
async function connect(): Promise<(bytes: Buffer) => Promise<number | undefined>> {
  const { operations } = (await new MemoryVolume().mount()).fileSystem
  return async (bytes) => {
    const fail = (cause: unknown): never => {
      throw new Error(`unexpected result for ${bytes.toString('hex')}`, { cause })
    }
    const answering = answer(operations, bytes, fail)
    // A contended lock waits until it is interrupted.
    if (bytes.length >= 40) await answer(operations, request(36, 0n, bytes.readBigUInt64LE(8)), fail)
    const parts = await answering
    if (!parts) return bytes.length < 40 || [2, 36, 42].includes(bytes.readUInt32LE(4)) ? undefined : fail('no reply')
    const reply = Buffer.concat(parts)
    if (reply.readUInt32LE() !== reply.length || reply.compare(bytes, 8, 16, 8, 16) !== 0) fail('a malformed reply')
    return Math.abs(reply.readInt32LE(4))
  }
}

test('valid requests succeed, and each kind of invalid one gets its errno', async () => {
  const send = await connect()
  for (const bytes of SESSION) {
    // The file has just had other names, so its first open makes the kernel walk the path again.
    if (bytes[4] === 14) expect(await send(bytes)).toBe(constants.errno.ESTALE)
    expect(await send(bytes), `opcode ${bytes[4]}`).toBe(0)
  }
  for (const [code, bytes] of [
    ['ENOSYS', request(999, 1n)],
    ['EINVAL', request(15, 2n, 1n)],
    ['EINVAL', request(1, 1n, '..')],
    ['EILSEQ', request(1, 1n, '\xff')],
    ['ENAMETOOLONG', request(1, 1n, 'a'.repeat(256))],
    ['EBADF', request(20, 2n, 99n)],
    ['ESTALE', request(3, 10n ** 9n)],
    ['EPROTO', request(26, 0n, 6, 0, 0, 0)],
  ] as const)
    expect(await send(bytes), code).toBe(constants.errno[code])
})

test('mutated requests get a well-formed reply and cause no internal error', async () => {
  const rng = seededRng(SEED)
  for (let round = 0; round < sweep(8, 400); round++) {
    const send = await connect()
    for (const valid of SESSION) {
      await send(valid)
      for (let count = 0; count < 15; count++) {
        const bytes = Buffer.from(mutateBytes(new Uint8Array(valid), rng, SESSION))
        if (bytes.length >= 4 && count > 0) bytes.writeUInt32LE(bytes.length)
        await send(bytes)
      }
    }
    expect(await send(request(35, 1n, 2, 0o100644, 0, 0, 'still working'))).toBe(0)
  }
})
