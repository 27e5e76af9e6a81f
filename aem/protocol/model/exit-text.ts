import { bytesText, SIGNAL_NUMBERS, type UnitExit } from '../base/index.ts'

/** Describes how a unit ended. */
export function describeExit(exit: UnitExit): string {
  switch (exit.kind) {
    case 'exited':
      return `exited with ${codeText(exit.code)}${exit.publishedTo === undefined ? '' : `; its files are in ${exit.publishedTo}`}`
    case 'signalled':
      return `ended by signal ${exit.signal}${exit.reason === undefined ? '' : `: ${exit.reason}`}`
    case 'timeout':
      return exit.reason === undefined ? 'stopped at its time limit' : `stopped: ${exit.reason}`
    case 'oom':
      return exit.reason === undefined ? 'killed by the kernel: out of memory' : `out of memory: ${exit.reason}`
    case 'over-quota':
      return `killed: its sandbox exceeded the disk quota of ${bytesText(exit.quotaBytes)}`
    case 'unstartable':
      return `could not be started: ${exit.reason}`
    case 'vanished':
      return `disappeared without an exit status: ${exit.reason}`
    case 'unleased':
      return `stopped by its node: ${exit.reason ?? 'the lease expired without contact with the controller'}`
    case 'unpublished':
      return `exited with 0, but its outputs could not be copied to ${exit.reason}`
  }
}

/** Formats an exit code. A shell reports a program that was killed by a signal only as 128 plus the signal number. */
function codeText(code: number): string {
  const signal = code > 128 && Object.keys(SIGNAL_NUMBERS).find((name) => SIGNAL_NUMBERS[name] === code - 128)
  return signal ? `${code} (from a shell, this means signal ${signal})` : `${code}`
}
