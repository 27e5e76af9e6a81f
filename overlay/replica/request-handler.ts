import type { PeerId } from '../env/index.ts'
import { asRoostError, RoostError, type ErrorRecord } from '../error/index.ts'
import type { EntryContent, ReplicaReply, ReplicaRequest } from './model/index.ts'
import type { ChangeOutcome, Replica, Acceptance } from './raft/index.ts'

type Reply = (reply: ReplicaReply) => void

/** Handles a client request and eventually calls `reply`. Denied and invalid requests get `failed`. */
export function answerRequest(
  replica: Replica,
  from: PeerId,
  request: ReplicaRequest,
  mayManage: boolean,
  reply: Reply,
): void {
  const { leadership } = replica
  if (leadership === undefined) return reply(notLeader(replica))
  const taken = ((): Acceptance => {
    switch (request.type) {
      case 'open':
        return propose(replica, { type: 'open', peer: from }, reply)
      case 'command':
        return command(replica, from, request, reply)
      case 'read':
        return leadership.whenCurrent(() =>
          reply(leadership.isStopped ? notLeader(replica) : replica.core.machine.read(request.query, from)),
        )
      case 'change':
        // A leader that removed itself is no longer a member, but must be able to retry that request at its successor.
        if (!mayManage && !(request.action === 'remove' && request.peer === from)) return refuse(reply)
        return leadership.change(request, (end) => reply(replyToChange(replica, end)))
      case 'hand-over':
        if (!mayManage) return refuse(reply)
        return leadership.handOver(request.to, (isDone) => reply(isDone ? DONE : { type: 'busy' }))
    }
  })()
  if (taken === 'busy') reply({ type: 'busy' })
  else if (taken === 'not-leader') reply(notLeader(replica))
}

const DONE = { type: 'done', result: null } as const

function command(
  replica: Replica,
  peer: PeerId,
  { session, sequence, settled, command: given }: ReplicaRequest & { readonly type: 'command' },
  reply: Reply,
): Acceptance {
  const { machine, log } = replica.core
  // Admission needs all commits of earlier leaders, so wait until an entry of this term has been applied.
  if (machine.isAdmitting && log.termAt(machine.appliedIndex) !== replica.core.term) return 'busy'
  try {
    const command = machine.checkCommand(given)
    const content = machine.rewrite({ type: 'command', peer, session, sequence, settled, command })
    if (content === 'busy') return content
    const release = machine.admit(content)
    if (release === 'busy') return release
    const taken = propose(replica, content, (outcome) => {
      release?.()
      reply(outcome.type === 'done' && replica.leadership?.isAlone ? { ...outcome, isSingleCopy: true } : outcome)
    })
    if (taken !== 'taken') release?.()
    return taken
  } catch (thrown) {
    reply({ type: 'failed', error: recordOf(thrown) })
    return 'taken'
  }
}

function propose(
  replica: Replica,
  content: EntryContent & { readonly type: 'command' | 'open' },
  reply: Reply,
): Acceptance {
  return replica.leadership!.propose(content, (outcome) => reply(outcome ?? notLeader(replica)))
}

function replyToChange(replica: Replica, end: ChangeOutcome): ReplicaReply {
  if (end === 'done') return DONE
  if (end === 'abandoned') return notLeader(replica)
  const error = new RoostError(
    'CONFLICT',
    'the group is full, would have too few voters, or has dropped the new member',
  )
  return { type: 'failed', error: recordOf(error) }
}

function notLeader(replica: Replica): ReplicaReply {
  const { leader, log, self } = replica.core
  const members = log.configuration.voters.map(({ peer }) => peer)
  return leader === undefined || leader === self
    ? { type: 'not-leader', members }
    : { type: 'not-leader', leader, members }
}

function refuse(reply: Reply): Acceptance {
  const error = new RoostError('DENIED', 'only members of a replica group may change it', {
    hint: 'send the request from a member of the group',
  })
  reply({ type: 'failed', error: recordOf(error) })
  return 'taken'
}

function recordOf(thrown: unknown): ErrorRecord {
  const { code, message, hint, certain } = asRoostError(thrown)
  return { code, message, hint, certain }
}
