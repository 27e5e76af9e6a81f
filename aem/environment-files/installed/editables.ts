import { existsSync, realpathSync, statSync } from 'node:fs'
import { join, relative } from 'node:path'
import { isWithin } from '../../data/disk/index.ts'
import { ignoredIn, selectFiles, type LocalInput } from '../../data/folders/scan/index.ts'
import { listSources } from '../collect.ts'
import type { Distribution } from './distributions.ts'
import { linesOf, textOf } from './locate.ts'

/**
 * An editable package is installed as its metadata, its commands and a .pth file that finds its code among the job's
 * files. The code is not part of the environment, so an edit causes no rebuild.
 */
export interface Editable {
  readonly name: string
  /** The real path of the source directory. */
  readonly project: string
}

/** The directory in the sandbox for the editable packages that are not in the job's folder. */
export const EDITABLES_DIRECTORY = '.roost-packages'

/** The files with which build back ends point to the source directory. */
export const EDITABLE_HOOK = /^([^/]*\.(pth|egg-link)|__editable__[^/]*\.py)$/
/** Files that an editable install generates among the sources. Git ignores them, but imports need them. */
const BUILT_IN_PLACE = /(\.so|(^|\/)_*version_*\.py)$/

/** Returns a .pth file that adds a package's code on a node, or undefined if its back end needs more than `sys.path`. */
export function pathFileOf({ name, project }: Editable, { files }: Distribution, site: string): string | undefined {
  if (files.some((file) => file.endsWith('.so'))) return undefined
  const roots = new Set<string>()
  for (const file of files.filter((one) => EDITABLE_HOOK.test(one)).map((one) => join(site, one))) {
    const paths = linesOf(file).filter((line) => line.startsWith('/'))
    // setuptools writes a finder with a table of modules and their paths.
    const table = /^MAPPING\b.*/m.exec(textOf(file))?.[0] ?? ''
    for (const [, module = '', , path = ''] of table.matchAll(/'([\w.]+)': (['"])(.*?)\2/g)) {
      if (!path.endsWith(`/${module.replaceAll('.', '/')}`)) return undefined
      paths.push(path.slice(0, -module.length))
    }
    for (const path of paths.filter(existsSync)) roots.add(realpathSync(path))
  }
  if (roots.size === 0 || [...roots].some((root) => !isWithin(root, project) || ignoredIn(project)(root)))
    return undefined
  const findProject = [
    'import os, sys',
    `sent = os.path.join(os.getenv("ROOST_SANDBOX", "/"), "${EDITABLES_DIRECTORY}/${name}")`,
    `below = os.path.relpath(${pythonString(project)}, os.getenv("ROOST_SUBMIT_DIR", "/"))`,
    'project = sent if os.path.isdir(sent) else os.path.join(os.getenv("ROOST_FOLDER", sent), below)',
  ]
  const additions = [...roots].map(
    (root) => `sys.path.append(os.path.normpath(os.path.join(project, ${pythonString(relative(project, root))})))`,
  )
  return `${[...findProject, ...additions].join('; ')}\n`
}

/** Quotes text in ASCII, because Python reads .pth files in the locale's encoding. */
function pythonString(text: string): string {
  return JSON.stringify(text).replaceAll(
    /[^ -~]/gu,
    (char) => `\\U${char.codePointAt(0)!.toString(16).padStart(8, '0')}`,
  )
}

/** Returns the files of an editable package that a job needs in addition to its `folder`, if it has one. Adds to `notes`. */
export async function editableInputs(
  { name, project }: Editable,
  folder: string | undefined,
  notes: string[],
): Promise<LocalInput[]> {
  const { ignored } = await selectFiles([{ name: '.', file: project }], { isCleared: () => true })
  const built = ignored.filter((path) => BUILT_IN_PLACE.test(path)).map((path) => join(project, path))
  if (folder !== undefined && isWithin(project, folder) && !ignoredIn(folder)(project))
    return built.map((file) => ({ name: relative(folder, file), file }))
  const files = [...(await listSources(project, notes)), ...built]
  // A top-level entry without any code holds the project's data or results, not a package's.
  const topOf = (file: string): string => relative(project, file).replace(/\/.*/s, '')
  const withCode = new Set(files.filter((file) => /\.(py|so)$/.test(file)).map(topOf))
  return files
    .filter((file) => withCode.has(topOf(file)) && statSync(file, { throwIfNoEntry: false })?.isFile())
    .map((file) => ({ name: join(EDITABLES_DIRECTORY, name, relative(project, file)), file }))
}
