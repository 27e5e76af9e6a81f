import { execFileSync } from 'node:child_process'
import { buffer } from 'node:stream/consumers'
import { expect, test } from 'vitest'
import { packResults } from '../../../aem/commands/results/web-archive.ts'
import { encodeFiles, FileDecoder } from '../../../aem/data/results/index.ts'

const file = (name: string, bytes: number) => ({ type: 'file', name, bytes, mode: 0o755, mtimeMs: 0 })

function pack(entries: readonly { name: string }[], read: (file: { name: string }) => AsyncIterable<Uint8Array>) {
  const members = entries.map((entry) => ({ entry, path: entry.name, replica: 'a', unit: { node: 'a' } }))
  return packResults(() => ({ read: ({ files }) => new FileDecoder(encodeFiles(files, read)) }), members as never)
}

async function* readName({ name }: { name: string }): AsyncGenerator<Uint8Array> {
  if (name === 'gone') throw new Error('no such file')
  if (name !== 'empty') yield Buffer.from(name)
}

test('tar reads files, directories and links', async () => {
  const long = 'é'.repeat(120)
  const entries = [
    { type: 'link', name: 'l', target: 'd' },
    { type: 'directory', name: 'd', mode: 0o755 },
    file('empty', 0),
    file(long, 240),
  ]
  const input = await buffer(pack(entries, readName))
  expect(String(execFileSync('tar', ['-tv'], { input }))).toMatch(/^d.* d\n-rwx.* empty\n-.*\nl.* l -> d\n$/)
  expect(String(execFileSync('tar', ['-xO'], { input }))).toBe(long)
})

test.each([
  ['short', 'the job changed short'],
  ['gone', 'no such file'],
])('fails if a file is %s', (name, message) => expect(buffer(pack([file(name, 9)], readName))).rejects.toThrow(message))

test('streams a file that is larger than memory, and stops reading when the consumer does', async () => {
  const closed = Promise.withResolvers<number>()
  const archive = pack([file('huge', 2 ** 40)], async function* () {
    let count = 0
    try {
      for (; ; count++) yield Buffer.alloc(2 ** 20)
    } finally {
      closed.resolve(count)
    }
  })
  for (let step = 0; step < 3; step++) await archive.next()
  await archive.return()
  expect(await closed.promise).toBeLessThan(10)
})
