import { setTimeout as sleep } from 'node:timers/promises'
import { encodeSigned } from '../../../../lib/common/signing/index.ts'
import { printableLine } from '../../../../lib/terminal/index.ts'
import { RoostError } from '../../../../overlay/index.ts'
import type { UpgradeCheck } from '../../../api/index.ts'
import { compareReleases, OFFER_ACTION, type Build, type OfferedPackage } from '../../../upgrade/index.ts'
import { get, send } from '../../request.ts'
import type { Session } from '../../session.ts'
import { buildText, describePackage, type PackageFile } from './packages.ts'

/** How many other machines' copies the command waits for. */
const COPIES_COUNT = 2
const POLL_MS = 500

/** `roost upgrade offer PACKAGE...`: signs an offer, and waits until it no longer depends on this machine. */
export async function offerBuild(session: Session, paths: readonly string[]): Promise<void> {
  const { output, host, signal } = session
  await session.node()
  output.progress('reading the packages')
  const files = await Promise.all(paths.map((path) => describePackage(path, signal)))
  const build = requireOneBuild(files)
  if (compareReleases(build.version, host.version) < 0)
    throw new RoostError('USAGE', `roost ${build.version} is older than this machine's ${host.version}`, {
      hint: 'there is no downgrade; offer a later build',
    })
  const packages: OfferedPackage[] = []
  for (const { file, platform, format } of files) {
    const stored = await send<Pick<OfferedPackage, 'sha256' | 'bytes'>>(session, 'POST', '/upgrade/packages', {
      file,
      format,
    })
    packages.push({ platform, format, ...stored })
  }
  let check = await publish(session, { ...build, packages })
  output.line(`offered roost ${buildText(build)}; each owner accepts it with \`roost upgrade\``)
  const holders = (): string[] => check.peers.flatMap(({ name, hasPackages }) => (hasPackages ? name : []))
  const isCopying = (): boolean => holders().length < COPIES_COUNT && check.peers.some(({ isFetching }) => isFetching)
  if (isCopying()) output.progress('copying it to other machines, which goes on after Ctrl-C')
  while (isCopying()) {
    await sleep(POLL_MS, undefined, { signal })
    check = await get<UpgradeCheck>(session, '/upgrade/check')
  }
  output.document(check)
  if (holders().length > 0) output.line(printableLine(`copies are on ${holders().sort().join(', ')}`))
  else if (!check.isAlone)
    output.progress('warning: only this machine has the packages; keep it on until others have upgraded', 'warning')
}

/** `roost upgrade withdraw`. It signs even if this node knows no offer, because others may. */
export async function withdrawOffer(session: Session): Promise<void> {
  const check = await publish(session, undefined)
  session.output.document(check)
  session.output.line('the offer is withdrawn; machines that have accepted it keep that build')
  if (!check.isAlone && !check.peers.some(({ hasOffer }) => hasOffer))
    session.output.progress('warning: no other machine has heard of this yet; keep this one on', 'warning')
}

async function publish(session: Session, build: Build | undefined): Promise<UpgradeCheck> {
  const body = encodeSigned(await session.sign(OFFER_ACTION, build ? { build } : {}))
  const response = await session.fetch('/upgrade', {
    method: 'PUT',
    headers: { 'content-type': 'application/cbor' },
    body,
  })
  return (await response.json()) as UpgradeCheck
}

function requireOneBuild(files: readonly PackageFile[]): PackageFile['build'] {
  const [first] = files
  const hint = 'name one tarball and one Debian package for each architecture, all of the same build'
  if (!first) throw new RoostError('USAGE', 'there is no package to offer', { hint })
  for (const one of files) {
    if (buildText(one.build) !== buildText(first.build))
      throw new RoostError(
        'USAGE',
        `${one.file} has ${buildText(one.build)}, but ${first.file} has ${buildText(first.build)}`,
        { hint },
      )
    const twin = files.find(({ platform, format }) => platform === one.platform && format === one.format)
    if (twin !== one) throw new RoostError('USAGE', `${one.file} and ${twin?.file} are for the same machines`, { hint })
  }
  return first.build
}
