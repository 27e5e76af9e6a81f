import { asRoostError } from '../../../overlay/index.ts'
import { below } from '../catalog/index.ts'
import { isUnchanged, type Branch, type BranchEntry } from './branch.ts'
import { conflictName } from './conflict-names.ts'
import type { LiveDirectory } from './live-volume.ts'
import type { MoveDependencies } from './moves.ts'

/** Loose objects and packs are named after their contents, so adding them to a repository changes nothing in it. */
const OBJECT = /^\/objects(\/[0-9a-f]{2}(\/[0-9a-f]+)?|\/pack(\/pack-[0-9a-f]+\.(pack|idx))?)?$/
const HEAD = /^\/refs(\/heads(\/.+)?)?$/s
/** The live repository is closed, full, or being changed. */
const OBSTACLES: ReadonlySet<string> = new Set(['EACCES', 'EPERM', 'EDQUOT', 'QUOTA_EXCEEDED', 'ESTALE', 'ENOENT'])

/**
 * Gives a live repository the Git branches that the merged side has moved, under conflict names, so that `git log --all`
 * shows them and `git merge` takes them. It only adds files, and the refs last. The repository's conflict copy has the
 * same commits, so this may stop at any point.
 */
export async function addGitBranches(
  { branch, live, directories }: MoveDependencies,
  path: string,
  target: LiveDirectory,
): Promise<void> {
  const isMoved = (one: string): boolean => !isUnchanged(branch.at(one).base, branch.at(one).now)
  const hasMoved = [...filesBelow(branch, below(path, 'refs/heads'))].some(isMoved)
  // The history of a shallow clone is incomplete without its list of boundaries.
  if (!hasMoved || branch.at(below(path, 'shallow')).now) return
  if (!(await directories.hidesAsWell(below(target.path, 'HEAD'), below(path, 'HEAD')))) return

  const add = async (from: string, to: LiveDirectory, wanted: RegExp): Promise<void> => {
    const listed = await live.list(to.path)
    // A pack comes before its index.
    for (const name of branch.namesIn(from).toSorted().toReversed()) {
      const [child, { now }] = [below(from, name), branch.at(below(from, name))]
      if (!now || name.endsWith('.lock') || !wanted.test(child.slice(path.length))) continue
      const isRef = wanted === HEAD && now.type === 'file'
      const own = isRef ? await freeNameFor(name, now, to) : name
      if (own === undefined || (isRef && !isMoved(child))) continue
      const livePath = below(to.path, own)
      if (!listed.has(own))
        await live.commit(to, [{ path: livePath, live: undefined, action: await live.creation(livePath, now) }])
      if (now.type === 'directory') await add(child, await live.directoryAt(livePath), wanted)
    }
  }
  /** Returns undefined if a ref with that name, or a conflict name, already points at the same commit. */
  const freeNameFor = async (name: string, now: BranchEntry, to: LiveDirectory): Promise<string | undefined> => {
    for (let number = 0; ; number++) {
      const own = number === 0 ? name : conflictName(name, branch.machine, number)
      const there = await live.look(below(to.path, own))
      if (await live.hasContents(below(to.path, own), there, now)) return undefined
      if (!there && number > 0) return own
    }
  }
  try {
    for (const wanted of [OBJECT, HEAD]) await add(path, target, wanted)
  } catch (thrown) {
    if (!OBSTACLES.has(asRoostError(thrown).code)) throw thrown
  }
}

function* filesBelow(branch: Branch, directory: string): Generator<string, void> {
  for (const name of branch.namesIn(directory)) {
    const path = below(directory, name)
    const { now } = branch.at(path)
    if (now?.type === 'directory') yield* filesBelow(branch, path)
    else if (now?.type === 'file') yield path
  }
}
