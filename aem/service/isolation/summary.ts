import type { IsolationReport } from '../../../overlay/contract/index.ts'

export interface IsolationFacts {
  readonly mode: 'on' | 'off' | 'legacy'
  readonly network: IsolationReport['network']
  readonly isRoot: boolean
  readonly isBatch: boolean
  readonly hasOwner: boolean
  readonly isolator: string | undefined
  /** Why the node cannot isolate, and whether only the private network is missing. */
  readonly problem: { readonly text: string; readonly isNetwork: boolean } | undefined
}

const NETWORKS = {
  private:
    "they can reach the Internet, your LAN and your VPN from this machine's address, but not this machine's services",
  internet:
    "they can reach public addresses, their job's other units and what you share, but not your LAN, your VPN or this machine's services",
  host: "they have this machine's network, including its loopback services",
  none: 'they have no network apart from what you share; roost still transfers their files and images to and from public addresses',
}
const TURN_ON = 'isolate them with `roost node isolation on`'

/** Describes what other members' jobs can do on this machine. There is a hint if the owner should know of a risk or fault. */
export function summarise(facts: IsolationFacts): Pick<IsolationReport, 'state' | 'detail' | 'hint'> {
  const { mode, network, isRoot, hasOwner, isolator, problem } = facts
  if (problem)
    return {
      state: 'unavailable',
      detail: `this node runs ${hasOwner ? "only its owner's jobs" : 'no jobs'}, because it cannot isolate other members' jobs: ${problem.text}`,
      hint: remedyFor(facts),
    }
  if (mode === 'on')
    return {
      state: mode,
      detail: `other members' jobs are isolated with ${isolator}; ${NETWORKS[network]}`,
      ...(network === 'host' && { hint: 'change that with `roost node isolation --network private`' }),
    }
  const asRoot = mode === 'off' ? 'as root on this machine' : "with access to this machine's loopback services"
  const rights = isRoot
    ? asRoot
    : "with the rights of the daemon's user, and can read and change that user's files and keys"
  const cause = mode === 'off' ? 'isolation is turned off' : 'an earlier release created this node'
  return {
    state: mode,
    detail: `other members' jobs run ${rights}, because ${cause}`,
    hint: facts.isBatch ? 'refuse them with `roost node isolation on`' : TURN_ON,
  }
}

function remedyFor({ problem, isBatch, isRoot }: IsolationFacts): string {
  if (problem?.isNetwork)
    return 'run `roost node isolation --network none`, or `--network host` to let them reach your loopback services'
  const optOut = `if you trust every member with ${isRoot ? 'root' : 'this account'}, run \`roost node isolation off\``
  return isBatch ? optOut : `install bubblewrap and Perl, allow user namespaces and restart the daemon; or, ${optOut}`
}
