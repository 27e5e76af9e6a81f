import { BoundedMap, type PeerId } from '../../../overlay/index.ts'
import type { JobDescription } from '../jobspec/index.ts'
import type { ControlledJob } from '../log/index.ts'
import type { InputBytes, ControllerPorts } from '../ports/index.ts'

/** A folder below both limits is fetched so quickly that any node will do. */
export const LARGE_BYTES_MIN = 16 * 1024 ** 2
const LARGE_FILES_MIN = 500
/** How many folders are remembered, and how many nodes for each. The oldest is forgotten first. */
const FOLDERS_COUNT_MAX = 100
const NODES_COUNT_MAX = 64

export function hasLargeFolder({ stage: { snapshot } }: JobDescription): boolean {
  return snapshot !== undefined && (snapshot.bytes >= LARGE_BYTES_MIN || snapshot.files >= LARGE_FILES_MIN)
}

/** Remembers where earlier jobs from the same directory ran. Those nodes probably still have most of its files. */
export class FolderLocality {
  readonly #folders = new BoundedMap<
    string,
    { readonly last: Pick<ControlledJob, 'view'>; readonly nodes: readonly PeerId[] }
  >(FOLDERS_COUNT_MAX)
  readonly #workersOf: ControllerPorts['folderWorkersOf'] | undefined

  constructor(workersOf?: ControllerPorts['folderWorkersOf']) {
    this.#workersOf = workersOf
  }

  of(job: Pick<ControlledJob, 'view'>): InputBytes {
    const { directory, snapshot } = job.view.description.stage
    const key = `${job.view.owner} ${directory}`
    const known = this.#folders.get(key)
    const latest = known?.last.view.units.flatMap(({ node }) => node ?? []) ?? []
    const nodes = [...new Set([...latest, ...(known?.nodes ?? [])])].slice(0, NODES_COUNT_MAX)
    this.#folders.renew(key, { last: job, nodes })
    // The nodes that were sent the last large change come first. The others are assumed to have half of the folder.
    const current = this.#workersOf?.(job.view) ?? []
    const shareAt = (node: PeerId): number => (current.length === 0 || current.includes(node) ? 1 : 0.5)
    return new Map([...nodes, ...current].map((node) => [node, Math.floor(shareAt(node) * (snapshot?.bytes ?? 0))]))
  }
}
