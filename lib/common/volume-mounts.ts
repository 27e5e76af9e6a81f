import { posix } from 'node:path'
import { readSystemFile } from './system-file.ts'

/** The unlisted entry that holds the files of a job's mount, which looks empty from outside the job. */
export const COVERED_NAME = '.roost-files'

/** A directory of a volume that is mounted on this machine. */
export interface VolumeMount {
  readonly directory: string
  readonly volume: string
  readonly path: string
  readonly isReadOnly: boolean
}

/** Lists the mounted volumes. It reads only the kernel's mount table, so a mount that hangs cannot block it. */
export function listVolumeMounts(table: string = readMountTable()): VolumeMount[] {
  return parseMountTable(table).flatMap(({ mount }) => mount ?? [])
}

/** Returns where a path, which must be absolute and free of symbolic links, is in a mounted volume. */
export function volumeLocationOf(
  realPath: string,
  table: string = readMountTable(),
): { readonly volume: string; readonly path: string; readonly mount: VolumeMount } | undefined {
  const { mount } =
    parseMountTable(table)
      .filter(({ directory }) => `${realPath}/`.startsWith(posix.join(directory, '/')))
      .sort((one, other) => one.directory.length - other.directory.length)
      .at(-1) ?? {}
  if (!mount) return undefined
  return { volume: mount.volume, path: posix.resolve(mount.path, posix.relative(mount.directory, realPath)), mount }
}

function readMountTable(): string {
  return readSystemFile('/proc/self/mountinfo')
}

/** Parses the format of proc_pid_mountinfo(5). */
function parseMountTable(table: string): { readonly directory: string; readonly mount?: VolumeMount }[] {
  return table.split('\n').flatMap((line) => {
    const fields = line.split(' ').map(unescapeOctal)
    const [, , , root = '/', directory, options = ''] = fields
    if (directory === undefined) return []
    const [type, source = ''] = fields.slice(fields.indexOf('-') + 1)
    const [, volume, path] = /^([a-z0-9-]+):(\/.*)$/s.exec(source) ?? []
    if (type !== 'fuse.roost' || volume === undefined || path === undefined) return [{ directory }]
    // A bind mount shows only the part of the file system below `root`.
    const [, first, ...rest] = root.split('/')
    const below = first === COVERED_NAME ? rest.join('/') : `.${root}`
    const mount = { directory, volume, path: posix.resolve(path, below), isReadOnly: options.startsWith('ro') }
    return [{ directory, mount }]
  })
}

function unescapeOctal(field: string): string {
  return field.replaceAll(/\\([0-7]{3})/g, (_, digits: string) => String.fromCharCode(Number.parseInt(digits, 8)))
}
