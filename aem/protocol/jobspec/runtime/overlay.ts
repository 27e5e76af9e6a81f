import { shape, type ShapeOf } from '../../../../overlay/index.ts'
import type { FieldPath, FieldReader } from '../fields/index.ts'

const PATH_CHARS_MAX = 1_000
const PATHS_COUNT_MAX = 1_000

/** The directory of the sandbox that an `overlay` merges into the container's root. */
export const OVERLAY_ROOT = 'rootfs'

/** Directories that the node provides in every container. */
const RESERVED = /^\/(?:proc|dev|sys|var\/tmp)(?:\/|$)/

const path = shape.text(PATH_CHARS_MAX)

/** Makes files appear at absolute paths in a container. All paths are as the container sees them. */
export const overlayShape = shape.record({
  /** Writable directories, which hide what the image has there. */
  directories: shape.list(path, PATHS_COUNT_MAX),
  /** Files that the command must be able to write. */
  files: shape.list(path, PATHS_COUNT_MAX),
  workdir: shape.optional(path),
  stdin: shape.optional(path),
  stdout: shape.optional(path),
  stderr: shape.optional(path),
})

export type Overlay = ShapeOf<typeof overlayShape>

export function readOverlay(job: FieldReader): { readonly overlay?: Overlay } {
  const table = job.table('overlay')
  if (!table) return {}
  const checked = (text: string, at: FieldPath): string => {
    const fault = at[0] === 'workdir' && text === '/' ? undefined : overlayPathFault(text)
    if (fault !== undefined) throw table.fault(at, fault)
    return text
  }
  const list = (name: string): string[] =>
    table
      .texts(name, { countMax: PATHS_COUNT_MAX, charsMax: PATH_CHARS_MAX })
      .map((one, at) => checked(one, [name, at]))
  const single = ['workdir', 'stdin', 'stdout', 'stderr'].flatMap((name) => {
    const text = table.text(name, PATH_CHARS_MAX)
    return text === undefined ? [] : [[name, checked(text, [name])] as const]
  })
  const overlay = { directories: list('directories'), files: list('files'), ...Object.fromEntries(single) }
  table.refuseOthers({})
  if (job.take('container') === undefined) throw table.fault([], 'this field needs `container`')
  // A volume's mount point inside the overlay could lead through one of the job's links.
  const other = ['mounts', 'workdir', 'tasks', 'interactive'].find((name) => job.take(name) !== undefined)
  if (other !== undefined) throw table.fault([], `this field cannot be combined with \`${other}\``)
  return { overlay }
}

/** Returns why an overlay cannot provide a path, if it cannot. */
export function overlayPathFault(text: string): string | undefined {
  if (!text.startsWith('/') || /\/\.{0,2}(?:\/|$)/.test(text))
    return 'expected an absolute path below /, without ".", ".." or a trailing slash'
  return RESERVED.test(text) ? '/proc, /dev, /sys and /var/tmp are reserved' : undefined
}
