import type { DeployedHost, VersionSwitch } from './deployed-host.ts'

/** An upgrade that failed. `isDown` tells whether the machine is now missing from the grid. */
export class UpgradeError extends Error {
  readonly isDown: boolean

  constructor(message: string, { isDown, cause }: { readonly isDown: boolean; readonly cause: unknown }) {
    super(message, { cause })
    this.isDown = isDown
  }
}

/**
 * Restarts a host's daemon with another version. If that does not start, it returns to the previous one, which decides
 * for itself whether it can still open the data. Throws `UpgradeError` in both cases.
 */
export async function switchVersion(
  remote: Pick<DeployedHost, 'restart' | 'startAgain'>,
  daemon: VersionSwitch,
  say: (text: string) => void,
): Promise<void> {
  const { previous } = daemon
  const cause = await failureOf(remote.restart(daemon, 'new'))
  if (!cause) return
  const problem = `the new version did not start: ${cause.message}`
  if (previous === undefined) throw new UpgradeError(problem, { isDown: true, cause })
  say('restoring the previous version')
  const second = await failureOf(remote.restart(daemon, 'previous'))
  if (!second) throw new UpgradeError(`${problem}; the previous version is running again`, { isDown: false, cause })
  // If only a plugin of the new version has failed, that daemon is better than none.
  await failureOf(remote.startAgain(daemon))
  throw new UpgradeError(`${problem}; the previous version did not start either: ${second.message}`, {
    isDown: true,
    cause,
  })
}

function failureOf(step: Promise<unknown>): Promise<Error | undefined> {
  return step.then(
    () => undefined,
    (error: Error) => error,
  )
}
