import { lstat, mkdir, mkdtemp, realpath, rmdir } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join, relative, resolve } from 'node:path'
import { COVERED_NAME, listVolumeMounts } from '../../../lib/common/index.ts'
import type { GrantedMounts } from '../../../overlay/contract/index.ts'
import { asRoostError, RoostError } from '../../../overlay/index.ts'
import { pathsOverlap } from '../../protocol/index.ts'
import { isBelow } from '../isolation/index.ts'
import type { UnitDirectory } from '../unit-directory.ts'
import { noteInOutput, requireNotCancelled, type Unit } from '../unit.ts'
import { hostViewPrefix } from './host-view.ts'
import { writeMountRecord, type MountRecord } from './mount-record.ts'

export async function mountVolumes(unit: Unit, directory: UnitDirectory, service: GrantedMounts): Promise<void> {
  const {
    order: { owner: member, mounts = [], loans: grants = [] },
    confinement,
  } = unit
  for (const { directory: path } of mounts) {
    if (!path.startsWith('/')) await makeMountPoint(directory.work, path)
    else if (confinement && isBelow(path, '/tmp')) await makeMountPoint(directory.tmp, relative('/tmp', path))
    hideShares(unit, path)
  }
  const root = await makeMountRoot()
  const binds = mounts.map((mount, index) => ({
    name: `${mount.volume}:${mount.path}`,
    source: join(root, String(index), COVERED_NAME),
    path: resolve(directory.visibleWork, mount.directory),
    isWritable: !mount.isReadOnly,
  }))
  try {
    writeMountRecord(directory, { root, binds, grants, hostView: confinement ? [] : await hostViewPrefix(binds) })
  } catch (thrown) {
    await rmdir(root)
    throw thrown
  }
  for (const [index, { volume, path, isReadOnly }] of mounts.entries()) {
    requireNotCancelled(unit)
    unit.activity = `mounting ${volume}:${path}`
    const grant = grants.find((one) => one.volume === volume)
    try {
      if (!grant) throw new RoostError('DENIED', 'the job has no grant for it')
      await service.mount({
        member,
        grant,
        path,
        directory: join(root, String(index)),
        isReadOnly,
        isCovered: true,
        account: confinement?.user,
        fence: unit.order.service?.standby ? directory.fence : undefined,
      })
    } catch (cause) {
      throw new RoostError('UNIT_FAILED', `cannot mount ${volume}:${path}: ${asRoostError(cause).message}`, { cause })
    }
  }
  unit.activity = undefined
}

/**
 * Creates the private directory for a unit's mount points. They take no space, so it is in /tmp even if TMPDIR is
 * elsewhere: AppArmor's profile for fusermount3 allows few other places.
 */
export async function makeMountRoot(): Promise<string> {
  const makeIn = async (parent: string): Promise<string> => mkdtemp(join(await realpath(parent), 'roost-mounts-'))
  if (isBelow(await realpath(tmpdir()), '/tmp')) return makeIn(tmpdir())
  return makeIn('/tmp').catch(() => makeIn(tmpdir()))
}

/** Releases all mounts. Returns a description of each that may have lost a write. */
export async function unmountVolumes(
  { root, binds }: MountRecord,
  service: GrantedMounts | undefined,
): Promise<string[]> {
  const mounted = new Set(listVolumeMounts().map(({ directory }) => directory))
  const points = binds.map((_, index) => join(root, String(index)))
  const losses = await Promise.all(
    binds.map(async ({ name, isWritable }, index) => {
      const point = points[index]!
      const failure = await service?.release(point).then(
        () => undefined,
        (thrown: unknown) => asRoostError(thrown).message,
      )
      const problem =
        failure ?? (service && mounted.has(point) ? undefined : 'the mount ended without confirming its writes')
      return isWritable && problem !== undefined ? [`${name}: ${problem}`] : []
    }),
  )
  // Never recursively: if a volume were still mounted, that would delete its files.
  for (const path of [...points, root]) await rmdir(path).catch(() => {})
  return losses.flat()
}

/** Creates a directory among a job's files. bubblewrap would follow a link there with the daemon's privileges. */
async function makeMountPoint(root: string, name: string): Promise<void> {
  let path = root
  for (const part of name.split('/')) {
    path = join(path, part)
    const found = await lstat(path).catch(() => undefined)
    if (!found) await mkdir(path)
    else if (!found.isDirectory())
      throw new RoostError(
        'UNIT_FAILED',
        `cannot mount at ${name}: the job's file ${relative(root, path)} is not a directory`,
      )
  }
}

/** Takes from an isolated unit the shared paths that overlap a mount, so that no mount point is made in the host's files. */
function hideShares(unit: Unit, path: string): void {
  if (!unit.confinement?.shares) return
  const { hidden = [], shares = [] } = Object.groupBy(unit.confinement.shares, (share) =>
    pathsOverlap(share.path, path) ? 'hidden' : 'shares',
  )
  for (const share of hidden) noteInOutput(unit, `the mount at ${path} hides this node's ${share.path}`)
  unit.confinement = { ...unit.confinement, shares }
}
