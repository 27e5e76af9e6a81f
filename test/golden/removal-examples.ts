import type { PeerId, Shape } from '../../overlay/index.ts'
import { catalogCommand, catalogQuery, catalogReply } from '../../xfs/protocol/index.ts'

/** Returns examples of the catalog's messages for removed volumes and open files. */
export function removalProtocols(by: PeerId) {
  const [id, atMs] = ['home-000000000000', 1_795_000_000_000]
  const protocol = <Message>(kind: string, shape: Shape<Message>, examples: Record<string, NoInfer<Message>>) => ({
    name: `catalog-8-removal-${kind}`,
    parse: (value: unknown) => shape(value, kind),
    examples,
  })
  const [place, changes] = [{ path: '/log' }, [{ type: 'writing', inodes: [2] }] as const]
  return [
    protocol('command', catalogCommand, {
      'trash-volume': { type: 'trash-volume', by, atMs, id, ifEmpty: true },
      'restore-volume': { type: 'restore-volume', by, atMs, id },
      'remove-volume': { type: 'remove-volume', by, atMs, id, ifTrashed: true },
      'tidy-volumes': { type: 'tidy-volumes', by, atMs, isCrowded: true },
      'release-volume': { type: 'release-volume', by, atMs, id, keepsLast: true },
      'remove-version': { type: 'remove-version', by, atMs, place, isDirectory: false, ifVersion: 3, ifClosed: true },
      'mount-batch': { type: 'mount-batch', by, atMs, volume: id, mount: 1, sequence: 1, changes },
    }),
    protocol('query', catalogQuery, { 'trashed-volumes': { type: 'trashed-volumes' } }),
    protocol('reply', catalogReply, {
      'trashed-volumes': {
        type: 'trashed-volumes',
        volumes: [{ id, owner: by, atMs, trashMs: 1_000, usedBytes: 5, trashBytes: 0 }],
        current: { id: 'home-111111111111', owner: by, createdMs: atMs },
      },
      released: { type: 'released', isReleased: true },
      fate: { type: 'fate', isRemoved: false, trashed: { ageMs: 1, bytes: 5 } },
    }),
  ]
}
