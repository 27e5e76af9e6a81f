import { COVERED_NAME } from '../../lib/common/index.ts'
import { FILE_TYPE } from '../protocol/index.ts'
import { STATUS_NAME } from './control/index.ts'
import { ROOT_NODE } from './file-system.ts'
import {
  attributesReply,
  entryReply,
  FuseError,
  openReply,
  type Attributes,
  type Header,
  type KernelCache,
  type Operations,
} from './fuse/index.ts'

/**
 * A cover makes a mount look like an empty directory, with the files in its unlisted entry `COVERED_NAME`. A job binds
 * that entry into its own view. Programs that walk the worker's disk, such as a cleaner of `/tmp` or a backup, then never
 * reach the volume, wherever it is mounted and even if they run as root.
 *
 * The kernel's root node is the cover, and it knows the file system's root as `COVERED_NODE`.
 */
const COVERED_NODE = Number.MAX_SAFE_INTEGER - 1

const COVER: Attributes = {
  node: ROOT_NODE,
  number: COVERED_NODE,
  mode: FILE_TYPE.directory | 0o555,
  linksCount: 2,
  sizeBytes: 0,
  accessedMs: 0,
  modifiedMs: 0,
  changedMs: 0,
  uid: 0,
  gid: 0,
  device: 0,
  // The covered root starts with these attributes too, so the kernel must ask for its real ones.
  validMs: 0,
}

type AnyOperation = (body: Record<string, unknown>, header: Header) => ReturnType<Operations['getattr']>

/** Puts a cover over a file system. */
export function coverOperations(covered: Operations): Operations {
  const cover: Partial<Operations> = {
    statfs: covered.statfs,
    getattr: () => attributesReply(COVER),
    lookup: (body, header) =>
      body.name === STATUS_NAME
        ? covered.lookup(body, header)
        : entryReply(body.name === COVERED_NAME ? { ...COVER, node: COVERED_NODE } : undefined),
    opendir: () => openReply(0),
    readdir: () => undefined,
    readdirplus: () => undefined,
    releasedir: () => undefined,
  }
  const route = (name: keyof Operations): AnyOperation => {
    const inside = covered[name] as AnyOperation
    const outside = (cover[name] ?? refuse) as AnyOperation
    return (body, header) => {
      if (header.node === ROOT_NODE) return outside(body, header)
      return inside(
        body['toNode'] === COVERED_NODE ? { ...body, toNode: ROOT_NODE } : body,
        header.node === COVERED_NODE ? { ...header, node: ROOT_NODE } : header,
      )
    }
  }
  const names = Object.keys(covered) as (keyof Operations)[]
  return Object.fromEntries(names.map((name) => [name, route(name)])) as unknown as Operations
}

/** Returns the kernel's caches as a covered file system numbers them. */
export function coveredCache(kernel: KernelCache): KernelCache {
  const outside = (node: number): number => (node === ROOT_NODE ? COVERED_NODE : node)
  return {
    forgetAttributes: (node) => kernel.forgetAttributes(outside(node)),
    forgetContents: (node) => kernel.forgetContents(outside(node)),
  }
}

/** Avoids `ENOSYS`, after which the kernel would not send this request for the covered files either. */
function refuse(): never {
  throw new FuseError('EOPNOTSUPP')
}
