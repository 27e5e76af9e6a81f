import { shape, type Shape } from '../../../../overlay/index.ts'
import type { FieldReader } from '../fields/index.ts'

/** The fields of `stage` that describe a job's folder. The user sets `here`, and the client adds the rest. */
export interface FolderFields {
  /** Set if the job runs in the submit directory. With `copy`, it uses a copy even on a shared file system. */
  readonly here?: true | 'copy'
  /** The absolute path of the submit directory. */
  readonly directory?: string
  /** The stored tree of files that each sandbox starts with. */
  readonly snapshot?: Snapshot
  /** Set if the job runs in `directory` itself, on a shared file system. */
  readonly shared?: SharedFolder
  /** Set if the job runs in `directory` itself, which is in one of its `mounts`. */
  readonly mounted?: boolean
}

/** Returns whether a job runs in its submit directory, and not in a copy. */
export function isInPlace(folder: { readonly shared?: unknown; readonly mounted?: unknown } | undefined): boolean {
  return Boolean(folder?.shared ?? folder?.mounted)
}

export interface Snapshot {
  /** The hash that identifies the manifest, and through it every name and byte in the tree. */
  readonly sha256: string
  /** The number of regular files, and their total size. */
  readonly files: number
  readonly bytes: number
  /** The version of the manifest. Default: 1. */
  readonly version?: number
}

export interface SharedFolder {
  /** The file system as `NAME:PATH`. */
  readonly name: string
  /** The job's owner. It only selects nodes; they check the signer. */
  readonly user: string
}

/** A unit's part of the folder fields. */
export interface FolderOrder extends FolderFields {
  /** True if the container image is among the files that the user sent. */
  readonly hasImage?: boolean
}

/** The node attribute that lists shared file systems as `NAME:PATH`, or `USER@NAME:PATH` if only one user may use them. */
export const SHARED_ATTRIBUTE = 'SharedFileSystems'

const DIRECTORY_CHARS_MAX = 4_096
/** Leaves room for a user id in an attribute value. */
export const SHARED_NAME_CHARS_MAX = 190
const USER_CHARS_MAX = 64

export const folderOrder: Shape<FolderOrder> = shape.record({
  here: shape.optional((value: unknown): true | 'copy' => value !== 'copy' || value),
  directory: shape.optional(shape.text(DIRECTORY_CHARS_MAX)),
  snapshot: shape.optional(
    shape.record({
      sha256: shape.text(64),
      files: shape.integer(),
      bytes: shape.integer(),
      version: shape.optional(shape.integer()),
    }),
  ),
  shared: shape.optional(shape.record({ name: shape.text(SHARED_NAME_CHARS_MAX), user: shape.text(USER_CHARS_MAX) })),
  mounted: shape.optional(shape.boolean),
  hasImage: shape.optional(shape.boolean),
})

export function readFolderFields(stage: FieldReader): FolderFields {
  const here = stage.take('here') ?? false
  if (typeof here !== 'boolean' && here !== 'copy') throw stage.fault(['here'], 'expected true, false or `copy`')
  const directory = stage.text('directory', DIRECTORY_CHARS_MAX)
  if (directory?.startsWith('/') === false) throw stage.fault(['directory'], 'expected an absolute path')
  const snapshot = readSnapshot(stage.table('snapshot'))
  const shared = readShared(stage.table('shared'))
  if (shared && (here !== true || directory === undefined || snapshot))
    throw stage.fault(['shared'], 'this field needs `here: true` and `directory`, and excludes `snapshot`')
  const mounted = stage.take('mounted') ?? false
  if (mounted !== false && (mounted !== true || here !== true || snapshot || shared))
    throw stage.fault(['mounted'], 'roost sets this field for a job with `here: true` in a mounted volume')
  return {
    ...(mounted && { mounted }),
    ...(here !== false && { here }),
    ...(directory !== undefined && { directory }),
    ...(snapshot && { snapshot }),
    ...(shared && { shared }),
  }
}

function readSnapshot(table: FieldReader | undefined): Snapshot | undefined {
  if (!table) return undefined
  const sha256 = table.text('sha256', 64) ?? ''
  const files = table.count('files', Number.MAX_SAFE_INTEGER, 0)
  const bytes = table.count('bytes', Number.MAX_SAFE_INTEGER, 0)
  const version = table.count('version', 2, 2)
  table.refuseOthers({})
  if (/^[0-9a-f]{64}$/.test(sha256) && files !== undefined && bytes !== undefined)
    return { sha256, files, bytes, ...(version !== undefined && { version }) }
  throw table.fault([], 'expected `{ sha256, files, bytes }`; roost fills in this field when it sends a folder')
}

function readShared(table: FieldReader | undefined): SharedFolder | undefined {
  if (!table) return undefined
  const name = table.text('name', SHARED_NAME_CHARS_MAX)
  const user = table.text('user', USER_CHARS_MAX)
  table.refuseOthers({})
  if (name && user && !/["\\\n]/.test(name + user)) return { name, user }
  throw table.fault([], 'expected `{ name, user }`; roost fills in this field on a shared file system')
}

/** Returns the requirement of a job that runs in place. */
export function sharedNeed({ name, user }: SharedFolder): { readonly text: string; readonly expression: string } {
  const offers = [name, `${user}@${name}`].map((offer) => `identicalMember("${offer}", ${SHARED_ATTRIBUTE})`)
  return { text: `shared file system ${name}`, expression: `(${offers.join(' || ')})` }
}

/** Returns what a unit needs to know about its job's folder, or undefined if the job has none. */
export function folderOrderOf(description: {
  readonly stage: FolderFields & { readonly in: readonly string[] }
  readonly container?: string
}): FolderOrder | undefined {
  const { here, directory, snapshot, shared, mounted, in: names } = description.stage
  if (!snapshot && !shared && !mounted) return undefined
  return {
    ...(here && { here }),
    ...(directory !== undefined && { directory }),
    ...(snapshot && { snapshot }),
    ...(shared && { shared }),
    ...(mounted && { mounted }),
    ...(names.some((name) => name === description.container) && { hasImage: true }),
  }
}
