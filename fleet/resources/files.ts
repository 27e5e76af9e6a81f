import { hash } from 'node:crypto'
import { realpath, rm, writeFile } from 'node:fs/promises'
import { basename, dirname, join } from 'node:path'
import { makePrivateDirectory } from '../../common/disk/index.ts'
import { copyFile, inspectFile, replaceFile, type FoundFile } from './file-system.ts'
import { homeOf } from './programs.ts'
import type { FileEntry } from './schema/index.ts'
import { fetchSource, scratchOf, shortHash, sourceOf } from './sources.ts'
import type { FileState } from './state.ts'
import { failure, type Change, type Context, type Drift } from './types.ts'

/** Files that configure a package manager, and so are written before packages are installed. */
const EARLY = /^\/(etc\/(apt|dnf|yum\.repos\.d|pki\/rpm-gpg|conda)|usr\/share\/keyrings)\/|\/\.(conda|mamba)rc$/

/** Plans to restore the files that have left the profile. */
export async function planRestores(context: Context): Promise<Change[]> {
  const { profile, state } = context
  const changes: Change[] = []
  for (const [name, original] of state.originals) {
    if (profile.files?.[name]) continue
    const [path, copy] = [await pathOf(context, name), copyOf(context, name)]
    changes.push({
      drift: [
        { kind: 'files', name, expected: original.type === 'absent' ? 'absent' : 'the original', actual: 'managed' },
      ],
      async apply() {
        await replaceFile(context, path, original, copy)
        state.originals.delete(name)
        await state.save()
        await rm(copy, { force: true })
      },
    })
  }
  return changes
}

export async function planFiles(context: Context, phase: 'early' | 'late'): Promise<Change[]> {
  const changes: Change[] = []
  for (const [name, entry] of Object.entries(context.profile.files ?? {})) {
    if (EARLY.test(name) !== (phase === 'early')) continue
    const path = await pathOf(context, name)
    const found = await inspectFile(context, path)
    const wanted = wantedState(entry, found.state)
    const difference = compare(wanted, found)
    if (!difference) continue
    changes.push({
      drift: [{ kind: 'files', name, ...difference }],
      async apply() {
        const source = wanted.type === 'file' ? await contentOf(context, entry) : ''
        await keepOriginal(context, name, path, found.state)
        await replaceFile(context, path, wanted, source)
      },
    })
  }
  return changes
}

/** A file keeps the mode, owner and group that the profile does not set. */
function wantedState(entry: FileEntry, found: FileState): FileState {
  if (entry.state === 'absent') return { type: 'absent' }
  if (entry.link) return { type: 'link', target: entry.link }
  const kept = found.type === 'file' ? found : undefined
  const { content = '', mode = kept?.mode, owner = kept?.owner, group = kept?.group } = entry
  const sha256 = sourceOf(entry)?.sha256 ?? hash('sha256', content)
  return { type: 'file', sha256, mode: mode?.padStart(4, '0'), owner, group }
}

function compare(wanted: FileState, { state, names }: FoundFile): Pick<Drift, 'expected' | 'actual'> | undefined {
  const difference = { expected: describe(wanted), actual: describe(state) }
  if (wanted.type !== 'file' || state.type !== 'file')
    return difference.expected === difference.actual ? undefined : difference
  if (wanted.sha256 !== state.sha256) return difference
  const named = { ...state, ...names }
  const field = (['mode', 'owner', 'group'] as const).find((key) => ![state[key], named[key]].includes(wanted[key]))
  return field && { expected: `${field} ${wanted[field]}`, actual: `${field} ${named[field]}` }
}

function describe(state: FileState): string {
  if (state.type === 'file') return shortHash(state.sha256)
  return state.type === 'link' ? `link to ${state.target}` : 'absent'
}

async function contentOf(context: Context, entry: FileEntry): Promise<string> {
  const source = sourceOf(entry)
  if (source) return fetchSource(context, source)
  const path = join(scratchOf(context), 'content')
  await writeFile(path, entry.content ?? '')
  return path
}

async function keepOriginal(context: Context, name: string, path: string, found: FileState): Promise<void> {
  const { state } = context
  if (state.originals.has(name)) return
  if (found.type === 'file') {
    const copy = copyOf(context, name)
    await makePrivateDirectory(dirname(copy))
    await copyFile(context, path, copy)
  }
  state.originals.set(name, found)
  await state.save()
}

/** Originals are not kept next to their files, where a program that reads a whole directory would pick them up. */
function copyOf({ stateDir }: Context, name: string): string {
  return join(stateDir, 'originals', name)
}

async function pathOf(context: Context, name: string): Promise<string> {
  const written = name.startsWith('~') ? join(homeOf(context), name.slice(1)) : name
  const path = join(await resolveLinks(dirname(written)), basename(written))
  for (const directory of context.privateDirs)
    if (written === directory || `${path}/`.startsWith(`${await resolveLinks(directory)}/`))
      throw failure(`${name} is in ${directory}, which only the machine's owner may change; use the profile's settings`)
  return path
}

/** Resolves the links in as much of a path as exists. */
function resolveLinks(path: string): Promise<string> {
  return realpath(path).catch(async () => join(await resolveLinks(dirname(path)), basename(path)))
}
