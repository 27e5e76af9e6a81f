import { realpathSync, statSync } from 'node:fs'
import type { Workload } from '../../../overlay/contract/index.ts'
import { UpgradeOffers } from '../../upgrade/index.ts'
import { DaemonSessions, Enrolment, SharedListener } from '../accounts/index.ts'
import { Intake } from '../intake.ts'
import { DaemonMembership } from '../membership/index.ts'
import { Departure } from '../presence/index.ts'
import { Reconnection } from '../reconnect/index.ts'
import { lazyRecovery } from '../recovery.ts'
import type { Hosting } from './hosting.ts'

export interface Administered extends Hosting {
  readonly departure: Departure
  readonly intake: Intake
  readonly guests: SharedListener
  readonly reconnection: Reconnection
  readonly membership: DaemonMembership
  readonly recovery: ReturnType<typeof lazyRecovery>
  readonly upgrades: UpgradeOffers
}

/** Starts what handles comings and goings: logins, membership, reconnection, recovery and this node's own departure. */
export async function startAdministration(earlier: Hosting, cleanups: AsyncDisposableStack): Promise<Administered> {
  const { options, log, data, isClient, nodeKey, runtime, vo, network, link, addressBook } = earlier
  const { maintenance, lending, availability, discovery, grid, audit, announce } = earlier
  const { groups, quota, plugins } = earlier
  const workload = (): Workload | undefined => plugins.service('roost.workload')
  const departure = new Departure({ groups, availability, maintenance, lending, workload, announce, log })
  if (!isClient) cleanups.defer(await departure.followLogind(runtime))

  const intake = new Intake()
  const enrolment = new Enrolment({ vo, nodeKey, network, discovery })
  const { version } = earlier.dependencies
  const guests = new SharedListener({
    audit,
    data,
    vo,
    runtime,
    nodeName: options.name,
    version,
    enrolment,
    intake,
    log,
  })
  const sessions = new DaemonSessions({ vo, network, discovery, enrolment, guests })
  const reconnection = new Reconnection({ options, network, discovery, vo, addressBook, log })
  cleanups.defer(await reconnection.start())
  const membership: DaemonMembership = new DaemonMembership({
    sessions,
    plugins,
    vo,
    link,
    network,
    migration: earlier.migration,
    discovery,
    recovery: () => recovery(),
    userName: options.userName,
  })
  const recovery = lazyRecovery({
    fanOut: grid.fanOut,
    vo,
    network,
    nodes: discovery,
    groups,
    quotas: quota.admin,
    membership,
    workload,
  })
  return { ...earlier, departure, intake, guests, reconnection, membership, recovery, upgrades: openOffers(earlier) }
}

function openOffers({ options, dependencies, log, data, isClient, vo, network, ...parts }: Hosting): UpgradeOffers {
  const { version, commit } = dependencies
  const entry = realpathSync(process.argv[1] ?? process.execPath)
  return new UpgradeOffers({
    dataDir: data.path,
    running: { version, commit, entry, installedAtMs: statSync(entry).ctimeMs },
    vo,
    network,
    contacts: () => [...parts.contacts, ...parts.addressBook.contacts].map(({ peer }) => peer),
    // A disk limit does not count the packages.
    keepsCopies: () => !isClient && !options.ephemeral && parts.lending.limits.diskBytes === undefined,
    log,
  })
}
