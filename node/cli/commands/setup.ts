import { userInfo } from 'node:os'
import { RoostError } from '../../../overlay/index.ts'
import * as services from '../../service/index.ts'
import type { SetupChange, SetupPart, SetupTarget } from '../../service/index.ts'
import type { Flags } from '../action.ts'
import { confirmChanges } from '../confirm-changes.ts'
import type { Session } from '../session.ts'

const PURPOSES: Readonly<Record<SetupPart, string>> = {
  apparmor: "AppArmor: isolate jobs; every local user can then create user namespaces through roost's Node.js",
  needrestart: 'needrestart: do not end jobs after a library update',
  'network-manager': 'NetworkManager: keep the network for up to 4 s before a suspend',
  'stay-awake': 'logind: block suspend while jobs run',
}

/** `roost service setup`: shows the changes that need root, and makes them once the user agrees. */
export async function setup(session: Session, _args: readonly string[], flags: Flags): Promise<void> {
  const { output } = session
  const target = await findSetupTarget(session, flags)
  const staysAwake = flags['stayAwake'] as boolean | undefined
  const plan = (): SetupChange[] =>
    flags['remove'] ? services.planSetupRemoval(target) : services.planSetup(target, staysAwake)
  const changes = plan()
  for (const change of changes) {
    output.line(`${change.action} ${change.path}\n  (${PURPOSES[change.part]})`)
    if (change.action === 'write') output.line(change.text.replaceAll(/^(?=.)/gm, '    '))
  }
  const isChanged = changes.length > 0 && !flags['dryRun']
  if (isChanged) {
    await confirmChanges(session, flags)
    services.applySetup(changes)
    const [unseen] = plan()
    if (unseen)
      throw new RoostError('SERVICE_FAILED', `${unseen.path} was written, but you cannot read it`, {
        hint: 'make its directories readable by all users',
      })
  }
  output.document({ changes, isChanged })
  if (isChanged) output.line('made these changes')
  else if (changes.length === 0) output.line('there is nothing to change')
  if (isChanged && changes.some(({ part, action }) => part === 'apparmor' && action === 'write'))
    output.progress('restart the daemon: `roost service restart`, or `roost down` and `roost up --detach`', 'warning')
  if (!flags['remove'] && staysAwake === undefined && !services.isStayingAwake(target))
    output.detail?.('to keep this machine from suspending while jobs run, add --stay-awake')
}

/** `roost service apparmor`. */
export async function apparmor({ output }: Session, _args: readonly string[], flags: Flags): Promise<void> {
  const { path, text: profile } = services.appArmorProfile(process.execPath)
  const isNeeded = services.needsAppArmorProfile()
  if (flags['dryRun']) output.line(profile.trimEnd())
  else if (!isNeeded) output.line('AppArmor does not restrict user namespaces here, so no profile is needed')
  else if (process.getuid?.() !== 0)
    throw new RoostError('DENIED', 'only root can load a profile', { hint: 'run `roost service setup`' })
  else {
    services.applySetup([services.planProfile(process.execPath)])
    output.line(`loaded ${path}; restart the daemon`)
  }
  output.document({ isNeeded, profile })
}

/** Describes this machine and installation. Under `sudo`, the account is the invoking user's. */
export async function findSetupTarget({ host }: Session, { runAs }: Flags): Promise<SetupTarget> {
  const invoker = process.getuid?.() === 0 ? host.env['SUDO_USER'] || undefined : undefined
  const user = typeof runAs === 'string' ? runAs : invoker
  const account = user === undefined ? ownAccount() : await services.lookUpAccount(user)
  return { root: '/', home: services.findInstallation(host.entry).home, node: process.execPath, account }
}

function ownAccount(): SetupTarget['account'] {
  const uid = process.getuid?.() ?? 0
  try {
    return { name: userInfo().username, uid }
  } catch {
    // A container's user may have no name.
    return { name: String(uid), uid }
  }
}
