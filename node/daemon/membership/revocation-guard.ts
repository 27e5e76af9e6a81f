import { setTimeout as sleep } from 'node:timers/promises'
import type { VolumeOwners } from '../../../overlay/contract/index.ts'
import { RoostError, type PeerId, type RosterView } from '../../../overlay/index.ts'
import type { DaemonRecovery, Finding, Revocation } from '../../recovery/index.ts'

/** A revocation may be urgent, so machines that do not answer delay it no longer than this. */
const CHECK_MS_MAX = 20_000

type Standings = Pick<RosterView, 'standingOf' | 'nodes' | 'members' | 'handovers'>

interface Inspectors {
  readonly owners: VolumeOwners | undefined
  readonly recovery: () => Promise<Pick<DaemonRecovery, 'findRevocationLosses'>>
}

interface Catalog {
  readonly name: string
  readonly owner: PeerId
  readonly replicas: readonly PeerId[]
}

/**
 * Throws if a revocation would take away the majority of a volume's catalog replicas, or the only copy of files or job
 * results, or if that could not be checked. Returns warnings for the volumes of the revoked members, who must not be
 * able to hold up their own removal.
 */
export async function requireDataSurvives(
  { owners, recovery }: Inspectors,
  before: Standings,
  after: Standings,
): Promise<string[]> {
  const revocation = revocationBetween(before, after)
  if (revocation.machines.length === 0) return []
  const [{ catalogs, isComplete }, copies] = await Promise.all([
    owners ? readCatalogs(owners) : { catalogs: [], isComplete: false },
    checkCopies(recovery, revocation),
  ])
  const isTheirs = (volume: string): boolean =>
    catalogs.some(({ name, owner }) => name === volume && hasNoOwner(after, owner))
  const lost = catalogs
    .filter((catalog) => hasMajority(catalog, before) && !hasMajority(catalog, after))
    .map(({ name }) => name)
  const files = copies.findings.filter((one) => one.kind === 'files').filter(({ volume }) => !lost.includes(volume))
  const textsOf = (kind: Finding['kind']): string[] =>
    copies.findings.flatMap((one) => (one.kind === kind ? one.text : []))
  const listed = (text: string, names: readonly string[]): string[] =>
    names.length > 0 ? [`${text}: ${names.join(', ')}`] : []

  const needed = [
    ...listed(
      'these volumes would be lost with their catalog replicas',
      lost.filter((name) => !isTheirs(name)),
    ),
    ...files.flatMap(({ volume, text }) => (isTheirs(volume) ? [] : text)),
    ...textsOf('results'),
  ]
  const warnings = [
    ...listed('these volumes of theirs leave the grid with their machines', lost.filter(isTheirs)),
    ...files.flatMap(({ volume, text }) => (isTheirs(volume) ? text : [])),
  ]
  const unchecked = [
    ...textsOf('unchecked'),
    ...(isComplete && copies.isComplete
      ? []
      : ['could not check whether every volume and job result survives this; see `roost fs health`']),
  ]
  const risks = [...needed, ...unchecked]
  if (risks.length === 0) return warnings
  const volumes = [...new Set([...lost, ...files.map(({ volume }) => volume)])]
  throw new RoostError(
    'CONFLICT',
    `the revocation ${needed.length > 0 ? 'would' : 'could'} lose data: ${risks.join('. ')}`,
    {
      data: {
        volumes: volumes.filter((name) => !isTheirs(name)),
        lostIfForced: volumes,
        losses: [...risks, ...warnings],
      },
      hint: 'first remove the machines with `roost node rm`, which moves their data; for a machine that is stolen or gone for good, add --force to revoke at once',
    },
  )
}

function revocationBetween(before: Standings, after: Standings): Revocation {
  const machines = [...new Set([...before.nodes.keys(), ...after.nodes.keys()])].filter(
    (id) => !isRemoved(before, 'node', id) && isRemoved(after, 'node', id) && !before.nodes.get(id)?.isClient,
  )
  return { machines, members: [...before.members.keys()].filter((id) => hasNoOwner(after, id)) }
}

/** Returns whether a member's volumes and jobs belong to no remaining member. */
function hasNoOwner(view: Standings, member: PeerId): boolean {
  return isRemoved(view, 'member', view.handovers.get(member)?.heir ?? member)
}

async function checkCopies(
  recovery: Inspectors['recovery'],
  revocation: Revocation,
): Promise<{ findings: Finding[]; isComplete: boolean }> {
  const findings: Finding[] = []
  const findAll = async (): Promise<boolean> => {
    const signal = AbortSignal.timeout(CHECK_MS_MAX)
    await (await recovery()).findRevocationLosses(revocation, (finding) => findings.push(finding), signal)
    return true
  }
  const isComplete = await succeedsInTime(findAll())
  return { findings: findings.toSorted((one, other) => one.text.localeCompare(other.text)), isComplete }
}

function succeedsInTime(check: Promise<boolean>): Promise<boolean> {
  return Promise.race([check.catch(() => false), sleep(CHECK_MS_MAX, false, { ref: false })])
}

function hasMajority({ replicas }: Catalog, view: Standings): boolean {
  return 2 * replicas.filter((node) => !isRemoved(view, 'node', node)).length > replicas.length
}

function isRemoved(view: Standings, kind: 'node' | 'member', id: PeerId): boolean {
  const standing = view.standingOf(kind, id)
  return standing !== 'active' && standing !== 'unknown'
}

async function readCatalogs(owners: VolumeOwners): Promise<{ catalogs: Catalog[]; isComplete: boolean }> {
  const catalogs: Catalog[] = []
  const readOne = async (name: string): Promise<void> => {
    const { owner } = await owners.get(name)
    const replicas = await owners.replicasOf(name)
    catalogs.push({ name, owner, replicas })
  }
  const readAll = async (): Promise<boolean> => {
    const { volumes, unreachable = [] } = await owners.list()
    await Promise.allSettled(volumes.filter((volume) => !unreachable.some(({ name }) => name === volume)).map(readOne))
    return catalogs.length === volumes.length
  }
  const isComplete = await succeedsInTime(readAll())
  return { catalogs: catalogs.toSorted((one, other) => one.name.localeCompare(other.name)), isComplete }
}
