import { constants } from 'node:os'
import { systemCall } from '../system/index.ts'

/** A classic BPF instruction: operation, operand, and how many instructions to skip if a test holds and if it fails. */
type Instruction = readonly [code: number, operand: number, ifTrue?: number, ifFalse?: number]
type Program = readonly Instruction[]

const [LOAD, RETURN, EQUALS, AT_LEAST, HAS_BITS] = [0x20, 0x06, 0x15, 0x35, 0x45]
const ALLOW: Instruction = [RETURN, 0x7fff_0000]
const REPORT: Instruction = [RETURN, 0x7fc0_0000]
const DENY: Instruction = [RETURN, 0x5_0000 | constants.errno.ENOSYS]
const LOAD_CALL: Instruction = [LOAD, 0]
const LOAD_ARCHITECTURE: Instruction = [LOAD, 4]

const AF_VSOCK = 40
const MSG_NOSIGNAL = 0x4000
const X32_CALLS_START = 0x4000_0000
/** The ioctl(2) requests that inspect interfaces, from SIOCGIFNAME to SIOCGIFINDEX. */
const INTERFACE_REQUESTS = { first: 0x8910, last: 0x8933 }

/** Each architecture's audit id, and the numbers of the key, io_uring and socket calls of its 32-bit programs. */
const ARCHITECTURES: Partial<Record<NodeJS.Architecture, { readonly id: number; readonly denied32: number[] }>> = {
  x64: { id: 0xc000_003e, denied32: [286, 287, 288, 425, 102, 359] },
  arm64: { id: 0xc000_00b7, denied32: [309, 310, 311, 425, 281] },
  riscv64: { id: 0xc000_00f3, denied32: [217, 218, 219, 425, 198] },
}

/**
 * Returns the seccomp filter for other members' units, in hexadecimal. It denies what namespaces do not separate: the
 * user's kernel keyrings and a virtual machine's sockets to its host, as well as io_uring, which bypasses filters. With
 * `reportsSockets`, it reports the calls that the network relay needs to see.
 */
export function seccompFilter({ reportsSockets }: { readonly reportsSockets: boolean }): string {
  const { id, denied32 } = ARCHITECTURES[process.arch]!
  const program: Program = [
    LOAD_ARCHITECTURE,
    ...when(EQUALS, id, [
      LOAD_CALL,
      ...when(AT_LEAST, X32_CALLS_START, [DENY]),
      ...onCalls(['add_key', 'request_key', 'keyctl', 'io_uring_setup'], [DENY]),
      ...onCalls(['socket'], [loadArgument(0), ...when(EQUALS, AF_VSOCK, [DENY]), ALLOW]),
      ...(reportsSockets ? socketReports() : []),
      ALLOW,
    ]),
    LOAD_CALL,
    ...denied32.flatMap((call) => when(EQUALS, call, [DENY])),
    ALLOW,
  ]
  const words = program.flatMap(([code, operand, ifTrue = 0, ifFalse = 0]) => [
    code | (ifTrue << 16) | (ifFalse << 24),
    operand,
  ])
  return Buffer.from(Uint32Array.from(words).buffer).toString('hex')
}

function socketReports(): Program {
  // A filter cannot see whether a message has an address. This flag marks most writes to streams, which need no report.
  const unlessStream = [...when(HAS_BITS, MSG_NOSIGNAL, [ALLOW]), REPORT]
  const { first, last } = INTERFACE_REQUESTS
  return [
    ...onCalls(['connect', 'bind', 'listen'], [REPORT]),
    ...onCalls(['sendto'], [loadArgument(5), ...when(EQUALS, 0, [ALLOW]), REPORT]),
    ...onCalls(['sendmsg'], [loadArgument(2), ...unlessStream]),
    ...onCalls(['sendmmsg'], [loadArgument(3), ...unlessStream]),
    ...onCalls(
      ['ioctl'],
      [loadArgument(1), ...when(AT_LEAST, last + 1, [ALLOW]), ...when(AT_LEAST, first, [REPORT]), ALLOW],
    ),
  ]
}

function onCalls(names: readonly Parameters<typeof systemCall>[0][], body: Program): Program {
  return names.flatMap((name) => when(EQUALS, systemCall(name)!, body))
}

function when(test: number, operand: number, body: Program): Program {
  return [[test, operand, 0, body.length], ...body]
}

/** Loads the lower 32 bits of an argument. */
function loadArgument(index: number): Instruction {
  return [LOAD, 16 + 8 * index]
}
