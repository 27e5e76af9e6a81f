import { isSystemDirectory, pathsOverlap, shape, type Shape } from '../../../../overlay/index.ts'
import { FieldReader, malformedJob, type FieldPath } from '../fields/index.ts'
import type { FolderFields } from './folder.ts'
import { volumePathOf, type VolumePath } from './volume-files.ts'

/** A directory of a volume that a job's units see as a file system. */
export interface JobMount extends VolumePath {
  /** Where the units see it: an absolute path, or one relative to the sandbox. */
  readonly directory: string
  readonly isReadOnly?: boolean
}

/** The node attribute that says that units can mount volumes. */
export const MOUNTS_ATTRIBUTE = 'Mounts'

/** Each mount of each unit is a process. */
const MOUNTS_COUNT_MAX = 8
const PATH_CHARS_MAX = 4_096

const pathShape = shape.text(PATH_CHARS_MAX)

export const mountsShape: Shape<readonly JobMount[]> = shape.list(
  shape.record({ volume: pathShape, path: pathShape, directory: pathShape, isReadOnly: shape.optional(shape.boolean) }),
  MOUNTS_COUNT_MAX,
)

/** Parses `mounts`, whose items are `VOLUME:/PATH[=DIR][:ro]` or `{ from, at, read-only }`. */
export function readMounts(
  job: FieldReader,
  { mounted, directory = '' }: FolderFields,
  isContainer: boolean,
): { readonly mounts?: readonly JobMount[] } {
  const items = [job.take('mounts') ?? []].flat()
  if (items.length > MOUNTS_COUNT_MAX)
    throw malformedJob(['mounts'], `a job can have at most ${MOUNTS_COUNT_MAX} mounts`)
  const mounts = items.map((item, index) => readMount(item, ['mounts', index], isContainer))
  for (const [index, mount] of mounts.entries()) {
    const other = mounts.slice(0, index).find((earlier) => pathsOverlap(earlier.directory, mount.directory))
    if (other)
      throw malformedJob(
        ['mounts', index],
        `${mount.directory} overlaps the mount at ${other.directory}; choose another directory with =DIR`,
      )
    if (mounted && !mount.directory.startsWith('/'))
      throw malformedJob(
        ['mounts', index],
        `the job runs in a mounted volume, so ${mount.directory} would be inside it; give an absolute directory with =DIR`,
      )
  }
  if (mounted && !mounts.some((mount) => `${directory}/`.startsWith(`${mount.directory}/`)))
    throw malformedJob(['stage', 'mounted'], '`stage.directory` must be inside one of the `mounts`')
  return mounts.length > 0 ? { mounts } : {}
}

function readMount(item: unknown, at: FieldPath, isContainer: boolean): JobMount {
  const expected = 'expected VOLUME:/PATH[=DIR][:ro], such as `home:/data=/data`'
  const fields = FieldReader.of(typeof item === 'string' ? splitMount(item) : item, at, expected)
  const source = volumePathOf(fields.text('from', PATH_CHARS_MAX) ?? '')
  const written = fields.text('at', PATH_CHARS_MAX)
  const isReadOnly = fields.take('read-only') ?? false
  fields.refuseOthers({})
  if (!source) throw malformedJob(at, expected)
  if (typeof isReadOnly !== 'boolean') throw fields.fault(['read-only'], 'expected true or false')
  const path = normalized(source.path, at)
  const directory = normalized(written ?? (path.split('/').at(-1) || source.volume), at)
  if (directory === '' || directory.startsWith('~'))
    throw malformedJob(at, 'the directory must be an absolute path, or a name inside the sandbox')
  if (isSystemDirectory(directory, isContainer))
    throw malformedJob(
      at,
      `${directory} belongs to the node's system; choose another directory, such as /mnt/${source.volume}`,
    )
  return { volume: source.volume, path, directory, ...(isReadOnly && { isReadOnly }) }
}

function splitMount(text: string): object {
  const [, from, at, access] = /^(.*?)(?:=([^=]*?))?(?::(r[ow]))?$/s.exec(text.slice(0, 3 * PATH_CHARS_MAX)) ?? []
  return { from, ...(at !== undefined && { at }), 'read-only': access === 'ro' }
}

function normalized(path: string, at: FieldPath): string {
  const parts = path.split('/').filter((part) => part !== '' && part !== '.')
  if (parts.includes('..') || path.includes('\n')) throw malformedJob(at, 'a path may not contain `..` or a line break')
  return (path.startsWith('/') ? '/' : '') + parts.join('/')
}
