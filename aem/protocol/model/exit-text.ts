import { bytesText, SIGNAL_NUMBERS, type UnitExit } from '../base/index.ts'

/** How a unit ended, in words for people. */
export function describeExit(exit: UnitExit): string {
  switch (exit.kind) {
    case 'exited':
      return `exited with ${codeText(exit.code)}${exit.publishedTo === undefined ? '' : `; its files are in ${exit.publishedTo}`}`
    case 'signalled':
      return `ended by signal ${exit.signal}`
    case 'timeout':
      return 'stopped at its time limit'
    case 'oom':
      return 'killed by the kernel: it had used up the memory that it may have'
    case 'over-quota':
      return `killed: its sandbox took more of the disk than its quota of ${bytesText(exit.quotaBytes)}`
    case 'unstartable':
      return `could not be started: ${exit.reason}`
    case 'vanished':
      return `gone without a trace of how it ended: ${exit.reason}`
    case 'unleased':
      return 'stopped by its node, which had no word from who controls the job for too long'
    case 'unpublished':
      return `exited with 0, but its files could not be put into ${exit.reason}`
  }
}

/** Where a unit is a shell, this is all that is left of a program that crashed in it. */
function codeText(code: number): string {
  const signal = code > 128 && Object.keys(SIGNAL_NUMBERS).find((name) => SIGNAL_NUMBERS[name] === code - 128)
  return signal ? `${code}, as a shell also does whose program got signal ${signal}` : `${code}`
}
