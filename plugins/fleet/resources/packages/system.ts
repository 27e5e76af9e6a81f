import { formatOf, type PackageEntry } from '../schema/index.ts'
import { fetchSource, shortHash, sourceOf } from '../sources.ts'
import { failure, type Change, type Context, type Drift } from '../types.ts'
import { findManager, HALF_INSTALLED, matchesVersion } from './managers.ts'
import { readDebianManifest, requireSameProtocol } from './protocol-check.ts'

type Packages = readonly (readonly [name: string, entry: PackageEntry])[]

export function isSystemPackage({ from, conda }: PackageEntry): boolean {
  return !conda && (!from || formatOf(from) === 'deb' || formatOf(from) === 'rpm')
}

/** Returns the profile's packages for the system's package manager, except roost. */
export function systemPackages({ profile }: Context): Packages {
  return Object.entries(profile.packages ?? {}).filter(([name, entry]) => name !== 'roost' && isSystemPackage(entry))
}

export async function installedVersions(context: Context, packages: Packages): Promise<Map<string, string>> {
  const names = packages.map(([name]) => name)
  return names.length === 0 ? new Map() : findManager(context).installed(context, names)
}

export async function planSystemPackages(context: Context, packages = systemPackages(context)): Promise<Change[]> {
  const installed = await installedVersions(context, packages)
  const wrong = packages.filter(([name, entry]) => !isSatisfied(context, name, entry, installed.get(name)))
  const unwanted = wrong.filter(([, { state }]) => state === 'absent')
  const missing = wrong.filter(([, { state }]) => state !== 'absent')
  const driftOf = ([name, { state, version, sha256 }]: Packages[number]): Drift => ({
    kind: name === 'roost' ? 'upgrade' : 'packages',
    name,
    expected: state === 'absent' ? state : sha256 ? shortHash(sha256) : (version ?? 'present'),
    actual: installed.get(name) ?? 'absent',
  })
  const names = unwanted.map(([name]) => name)
  return [
    { drift: unwanted.map(driftOf), apply: () => findManager(context).remove(context, names) },
    { drift: missing.map(driftOf), apply: () => install(context, missing, installed) },
  ].filter(({ drift }) => drift.length > 0)
}

function isSatisfied({ state }: Context, name: string, entry: PackageEntry, actual: string | undefined): boolean {
  if (entry.state === 'absent') return actual === undefined
  if (actual === undefined || actual === HALF_INSTALLED) return false
  const [source, record] = [sourceOf(entry), state.packageFiles.get(name)]
  return source ? record?.sha256 === source.sha256 && record.version === actual : matchesVersion(actual, entry.version)
}

async function install(context: Context, packages: Packages, installed: ReadonlyMap<string, string>): Promise<void> {
  const manager = findManager(context)
  const { packageFiles, save } = context.state
  await manager.refresh?.(context)
  const targets: string[] = []
  const rebuilt = new Map<string, () => void>()
  for (const [name, entry] of packages) {
    const source = sourceOf(entry)
    if (!source) {
      targets.push(entry.version ? await manager.pin(context, name, entry.version) : name)
      continue
    }
    if (formatOf(source.from) !== manager.format) throw failure(`${name}: this machine needs a .${manager.format} file`)
    const file = await fetchSource(context, source)
    const [actualName, version = ''] = (await manager.identify(context, file)).split(' ')
    if (actualName !== name || !matchesVersion(version, entry.version))
      throw failure(`the file for ${name} ${entry.version ?? ''}`.trim() + ` contains ${actualName} ${version}`)
    if (name === 'roost' && manager.format === 'deb') requireSameProtocol(await readDebianManifest(context, file))
    const record = (): void => void packageFiles.set(name, { sha256: source.sha256, version })
    // Only the record tells two builds of one version apart, so it is written afterwards. roost's own package may
    // restart the daemon before that, and would be installed again and again.
    if (installed.get(name) !== version || name === 'roost') record()
    if (installed.get(name) === version) rebuilt.set(file, record)
    else targets.push(file)
  }
  await save()
  try {
    if (targets.length > 0) await manager.install(context, targets)
    if (rebuilt.size > 0) await manager.reinstall(context, [...rebuilt.keys()])
    for (const record of rebuilt.values()) record()
  } catch (error) {
    if (!context.stopping.aborted) for (const [name] of packages) packageFiles.delete(name)
    throw error
  } finally {
    await save()
  }
}
