import { crc32 } from 'node:zlib'
import { expect, test, vi } from 'vitest'
import { encodePieces } from '../../../../aem/service/folders/index.ts'
import { BackupReceiver } from '../../../../aem/service/results/backup-receiver.ts'
import { BackupStore } from '../../../../aem/service/results/backup-store.ts'
import { RemoteResults } from '../../../../aem/service/results/remote-results.ts'
import { collect } from '../../../../lib/common/streams/index.ts'
import { failCalls, failFlushes } from '../../data/failing-disk.ts'
import { temporaryDirectory } from '../../execution/fixture.ts'

const [unitId, receipt] = [`${'a'.repeat(26)}.1.0`, new Uint8Array(64)]
const openStore = () => new BackupStore(temporaryDirectory(), { bytesMax: 1024 ** 2, keepMs: 1_000, wallMs: () => 0 })

test('a damaged batch is refused, and an intact one is stored', async () => {
  const store = openStore()
  const part = { unitId, receipt, totalBytes: 2, offset: 0, data: Buffer.from('hi') }
  const put = (fields: { crc: number }) =>
    new BackupReceiver({ store } as never).put('A', { keepMs: 1_000, parts: [{ ...part, ...fields }] })
  await expect(put({ crc: crc32('ho') })).rejects.toMatchObject({ code: 'TRANSFER_FAILED' })
  expect(await store.get('A', unitId)).toBeUndefined()
  await put({ crc: crc32('hi') })
  expect(await store.get('A', unitId)).toMatchObject({ bytes: 2 })
})

test('output continues from the worker where its backup broke off', async () => {
  const broken = Promise.withResolvers<void>()
  async function* backup(): AsyncGenerator<Uint8Array> {
    yield Buffer.from('one ')
    await broken.promise
    throw new Error('the link is down')
  }
  const ask = async (_: string, path: string): Promise<Response> => {
    const from = new URL(path, 'http://peer').searchParams.get('from')
    const pieces = from === null ? backup() : [Buffer.from('one two').subarray(Number(from))]
    return new Response(encodePieces(ReadableStream.from(pieces)))
  }
  const parts = { store: openStore(), controllers: { ask }, copies: { take() {} }, folders: { inputsOfJob() {} } }
  const receiver = new BackupReceiver(parts as never)
  const remote = new RemoteResults({ ...parts, receiver, readers: { require() {} } } as never)
  const { signal } = new AbortController()
  const logs = { offset: 0, stdout: { from: 0, to: 7 }, stderr: { from: 0, to: 0 } }
  const offer = { unitId, receipt, logs, owner: 'owner', bytes: 7, keepMs: 1_000, isComplete: true }
  const accepting = receiver.accept('A', offer, signal).catch(({ code }) => code)
  await vi.waitUntil(() => receiver.find('A', unitId))
  const query = { stream: 'stdout', from: 0, follow: true } as const
  const output = (await remote.output({ node: 'A', unitId, stream: 'stdout' }, query, { signal } as never)).values()
  expect(String((await output.next()).value)).toBe('one ')
  broken.resolve()
  expect([String(await collect(output)), await accepting]).toEqual(['two', 'TRANSFER_FAILED'])
})

test('a batch of small backups is acknowledged only after one flush of them all', async () => {
  const [store, unitIds] = [openStore(), [unitId, unitId.replace(/0$/, '1')]]
  const sync = vi.spyOn(store, 'sync').mockRejectedValue(new Error('EIO'))
  const parts = unitIds.map((id) => ({
    unitId: id,
    receipt,
    totalBytes: 2,
    offset: 0,
    data: Buffer.from('hi'),
    crc: crc32('hi'),
  }))
  await expect(new BackupReceiver({ store } as never).put('A', { keepMs: 1_000, parts })).rejects.toThrow('EIO')
  expect(sync.mock.calls).toEqual([['A', unitIds]])
})

test.for([
  ['cannot be flushed', 'STORE_FAILED', 'hi', () => failFlushes()],
  ['does not fit on the disk', 'DISK_FULL', 'hi', () => failCalls('appendFileSync', 'ENOSPC')],
  ['ends early', 'TRANSFER_FAILED', 'h', () => undefined],
] as const)('an offered backup that %s is refused with %s and never served', async ([, code, text, fail]) => {
  const store = openStore()
  const receiver = new BackupReceiver({ store } as never)
  const offer = { unitId, receipt, owner: 'owner', bytes: 2, keepMs: 1_000, isComplete: true }
  const accept = (data: Buffer): Promise<void> =>
    receiver.accept('A', { ...offer, whole: { data, crc: crc32(data) } }, new AbortController().signal)
  const fault = fail()
  await expect(accept(Buffer.from(text))).rejects.toMatchObject({ code })
  expect([receiver.find('A', unitId), await store.get('A', unitId)]).toEqual([undefined, undefined])
  fault?.repair()
  await accept(Buffer.from('hi'))
  expect(String(await collect(receiver.read(receiver.find('A', unitId)!, 0, 2)))).toBe('hi')
})
