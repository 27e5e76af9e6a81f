import type { IsolationReport } from '../../../overlay/contract/index.ts'

export interface IsolationFacts {
  readonly mode: 'on' | 'off'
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
    "they can reach public addresses, their member's other jobs and what you share, but not your LAN, your VPN or this machine's services",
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
      ...(network === 'host' && { hint: 'change that with `roost node isolation --network internet`' }),
    }
  const rights = isRoot
    ? 'as root on this machine'
    : "with the rights of the daemon's user, and can read and change that user's files and keys"
  return {
    state: mode,
    detail: `other members' jobs run ${rights}, because isolation is turned off`,
    hint: facts.isBatch ? 'refuse them with `roost node isolation on`' : TURN_ON,
  }
}

function remedyFor({ problem, isBatch, isRoot }: IsolationFacts): string {
  if (problem?.isNetwork)
    return "run `roost node isolation --network none`, or `--network host` to let them reach your LAN and this machine's services"
  const optOut = `if you trust every member with ${isRoot ? 'root' : 'this account'}, run \`roost node isolation off\``
  return isBatch ? optOut : `install bubblewrap and Perl, allow user namespaces and restart the daemon; or, ${optOut}`
}
