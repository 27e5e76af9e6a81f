import type { PeerId, Shape } from '../../overlay/index.ts'
import { catalogCommand, catalogQuery, catalogReply } from '../../xfs/protocol/index.ts'

/** Returns examples of the catalog's messages for S3 keys and conditional deletes. */
export function bucketProtocols(by: PeerId) {
  const [key, tag, details, upload, atMs] = ['results/a.csv', 'ab'.repeat(16), '{"headers":{}}', 7, 1_795_000_000_000]
  const data = { stores: [by], extents: [{ hash: 'ab'.repeat(32), bytes: 5, stores: [0] }] }
  const put = { type: 'put-key', by, atMs, key, sizeBytes: 5, note: { tag, details } } as const
  const protocol = <Message>(kind: string, shape: Shape<Message>, examples: Record<string, NoInfer<Message>>) => ({
    name: `catalog-3-bucket-${kind}`,
    parse: (value: unknown) => shape(value, kind),
    examples,
  })
  return [
    protocol('command', catalogCommand, {
      'put-key': { ...put, source: { type: 'data', ...data }, ifVersion: 0, modifiedMs: atMs },
      'delete-key': { type: 'delete-key', by, atMs, key, ifVersion: 3 },
      'start-multipart': { type: 'start-multipart', by, atMs, key, details },
      'put-part': { type: 'put-part', by, atMs, key, upload, number: 1, sizeBytes: 5, data, tag },
      'abort-multipart': { type: 'abort-multipart', by, atMs, key, upload },
      'remove-version': { type: 'remove-version', by, atMs, place: { path: key }, isDirectory: false, ifVersion: 3 },
      'remove-volume': { type: 'remove-volume', by, atMs, id: 'home-000000000000', ifEmpty: true },
    }),
    protocol('copy', catalogCommand, { 'put-key': { ...put, source: { type: 'copy', key: 'b.csv', version: 3 } } }),
    protocol('completion', catalogCommand, {
      'put-key': { ...put, source: { type: 'parts', version: 8, chosen: Uint8Array.of(2) }, upload },
    }),
    protocol('query', catalogQuery, {
      keys: { type: 'keys', by, prefix: 'results/', delimiter: '/', after: '', count: 1_000 },
      'open-key': { type: 'open-key', by, key, part: { upload, number: 1 } },
      'key-writable': { type: 'key-writable', by, key, sizeBytes: 5 },
      multiparts: { type: 'multiparts', by, prefix: '', after: 0 },
      parts: { type: 'parts', by, key, upload, after: 0 },
    }),
    protocol('reply', catalogReply, {
      keys: { type: 'keys', keys: [{ key, file: { sizeBytes: 5, changedMs: atMs, version: 3, tag } }], next: key },
      multipart: { type: 'multipart', upload },
      multiparts: { type: 'multiparts', uploads: [{ upload, key, startedMs: atMs }], isComplete: true },
      parts: {
        type: 'parts',
        details,
        version: 8,
        parts: [{ number: 1, map: 8, sizeBytes: 5, changedMs: atMs, tag }],
        isComplete: true,
      },
    }),
  ]
}
