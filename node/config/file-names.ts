import { lstatSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import { RoostError } from '../../overlay/index.ts'

const NAMES = ['config.yaml', 'config.yml']
/** Names that were probably meant to be read. Backups, such as `config.yaml.bak`, are not among them. */
const LOOK_ALIKE = /^(config|configuration|conf|roost|settings)(\.(ya?ml|json|toml|ini|conf|cfg|txt))+$|^config$/i

/** Lists a directory's configuration files. A broken link counts, so that reading it fails. */
export function configFilesIn(directory: string): string[] {
  return NAMES.map((name) => join(directory, name)).filter((file) => unlessHidden(() => lstatSync(file)))
}

/** Throws `CONFIG_MALFORMED` if a directory has settings that would be ignored because of their file's name. */
export function requireOneConfigFile(directory: string): void {
  const [file, second] = configFilesIn(directory)
  if (second !== undefined)
    throw new RoostError('CONFIG_MALFORMED', `both ${file} and ${second} exist`, {
      file: second,
      hint: 'merge them into one, and remove the other',
    })
  const other = unlessHidden(() => readdirSync(directory, { withFileTypes: true }))?.find(
    (entry) => !entry.isDirectory() && !NAMES.includes(entry.name) && LOOK_ALIKE.test(entry.name),
  )
  if (!other) return
  const path = join(directory, other.name)
  throw new RoostError('CONFIG_MALFORMED', `${path} looks like a configuration file, but would not be read`, {
    file: path,
    hint: `put its settings in ${file ?? join(directory, NAMES[0]!)} as YAML, and remove it`,
  })
}

/** Treats a directory that cannot be searched as missing, because a service may inherit another user's HOME. */
function unlessHidden<Result>(look: () => Result): Result | undefined {
  try {
    return look()
  } catch (cause) {
    const { code = '', path } = cause as NodeJS.ErrnoException
    if (['ENOENT', 'ENOTDIR', 'EACCES'].includes(code)) return undefined
    throw new RoostError('FILE_UNREADABLE', `cannot look for the configuration at ${path}: ${code}`, { cause })
  }
}
