import type { Host, Table, TableRow } from '../../overlay/contract/index.ts'
import { asRoostError, isEphemeral, Semaphore, tableColumns } from '../../overlay/index.ts'
import type { Files } from './files.ts'

const CATALOGS_AT_ONCE_MAX = 16

/** Returns the SQL table of volumes. It has only what the routes that are open to all members show. */
export function fileTables(
  host: Pick<Host, 'grid' | 'trust'>,
  files: Pick<Files, 'volumes' | 'volume' | 'health'>,
): readonly Table[] {
  async function rowOf(name: string): Promise<TableRow> {
    const [volume, health] = await Promise.all([files.volume(name), files.health(name)])
    return {
      name,
      owner: host.trust.members?.get(volume.owner)?.name ?? volume.owner,
      used: volume.usedBytes,
      quota: volume.quotaBytes,
      inodes: volume.inodesCount,
      copies: volume.copiesCount,
      quorum: volume.quorumCount,
      encrypted: volume.keyId !== undefined,
      objects: health.objectsCount,
      under_replicated: health.byCopies?.slice(0, volume.copiesCount).reduce((sum, count) => sum + count, 0),
      id: volume.id,
      owner_id: volume.owner,
    }
  }
  const volumes: Table = {
    name: 'volumes',
    description: 'The volumes, as their catalogs report them',
    isGridWide: true,
    columns: tableColumns({
      name: ['TEXT', 'Volume name'],
      owner: ['TEXT', 'Member who owns it'],
      used: ['INTEGER', 'Size of its files'],
      quota: ['INTEGER', 'Limit on that size, or NULL'],
      inodes: ['INTEGER', 'Files, directories and links'],
      copies: ['INTEGER', 'Copies wanted of each object'],
      quorum: ['INTEGER', 'Copies that a write needs'],
      encrypted: ['INTEGER', '1 or 0'],
      objects: ['INTEGER', 'Objects at the last health check; NULL before the first'],
      under_replicated: ['INTEGER', 'Those of them with too few copies'],
      id: ['TEXT', 'Volume id'],
      owner_id: ['TEXT', "The owner's id"],
    }),
    async *rows({ report }) {
      const { volumes: names, unreachable = [], isIncomplete } = await files.volumes()
      if (isIncomplete) report({ id: 'the volume directory', problem: 'the search did not finish' })
      for (const { id, state, attributes } of (await host.grid.census()).nodes)
        if (state !== 'alive' && !isEphemeral({ attributes }) && !host.trust.isNodeRemoved?.(id))
          report({ id, problem: 'it is down, and volumes that only it stores are missing' })
      for (const { name, reason } of unreachable) report({ id: `volume ${name}`, problem: reason })
      const permits = new Semaphore(CATALOGS_AT_ONCE_MAX)
      const reads = names
        .filter((name) => !unreachable.some((one) => one.name === name))
        .map((name) =>
          permits
            .run(() => rowOf(name))
            .catch((thrown: unknown) => {
              const { code, message } = asRoostError(thrown)
              if (code !== 'VOLUME_NOT_FOUND') report({ id: `volume ${name}`, problem: message })
            }),
        )
      for (const row of await Promise.all(reads)) if (row) yield row
    },
  }
  return [volumes]
}
