import { X509Certificate } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { flushCompileCache } from 'node:module'
import { join } from 'node:path'
import { isatty } from 'node:tty'
import { asRoostError, EXIT, parseTicket } from '../../overlay/index.ts'
import { gridIn } from '../config/index.ts'
import type { BuiltInPlugins } from '../host/index.ts'
import { startDaemon, type Daemon } from './daemon.ts'
import type { StopReason } from './parts/index.ts'
import { relaxHeapWhileBusy } from './heap-growth.ts'
import { createLog, openLogFile } from './log.ts'
import type { DaemonOptions } from './options.ts'
import { handleUncaughtErrors } from './uncaught-errors.ts'

/** The process is forced to exit if a graceful shutdown takes longer than this. */
const STOP_MS_MAX = 28_000
/** The errors with which redeeming a ticket can fail, although the stored credentials may still work. */
const NOT_REDEEMED = /^TICKET_|_UNREACHABLE$|^ALREADY_JOINED$/

/**
 * How long start-up may continue after a stop request, so that the daemon can shut down gracefully. A longer start-up
 * is probably waiting to join. It has acknowledged nothing yet, so it is safe to exit.
 */
const ABANDON_START_MS = 3_000

/**
 * The size of the pools from which small buffers are sliced. One live slice retains its whole pool: with Node's default
 * of 64 KiB, the ids of 100 peers in routing tables retained 5 MiB.
 */
const BUFFER_POOL_BYTES = 4_096

/** EX_TEMPFAIL, after which systemd starts the service again. */
const EXIT_RESTART = 75

/**
 * Runs a daemon in this process until a signal or request stops it, and returns the exit status. If start-up fails,
 * throws a `RoostError` and leaves nothing running.
 */
export async function runDaemon(
  options: DaemonOptions,
  parts: { builtInPlugins: BuiltInPlugins; version: string; commit?: string | undefined },
): Promise<number> {
  Buffer.poolSize = BUFFER_POOL_BYTES
  const logFile = openLogFile(options)
  const log = await createLog(options, logFile)
  const notifySocket = process.env['NOTIFY_SOCKET']
  // Child processes must not speak for the daemon.
  for (const name of ['NOTIFY_SOCKET', 'WATCHDOG_PID', 'WATCHDOG_USEC']) delete process.env[name]
  let stop: (how: StopReason) => void = () => {}
  const asked = new Promise<StopReason>((resolve) => (stop = resolve))
  let isSignalled = false
  const onSignal = (): void => {
    isSignalled = true
    stop('shutdown')
  }
  const started = Promise.withResolvers<Daemon>()
  const terminals = [0, 1, 2].filter(isatty)
  const onHangUp = (): void => {
    // A foreground daemon ends with its terminal.
    if (!terminals.every(isatty)) return onSignal()
    try {
      logFile?.reopen()
    } catch (error) {
      log.error({ error }, 'failed to reopen the log')
    }
    void started.promise.then((daemon) => daemon.reload())
  }
  const errorHandler = handleUncaughtErrors(log, () => process.exit(EXIT.failed))
  process.on('SIGINT', onSignal).on('SIGTERM', onSignal).on('SIGHUP', onHangUp)
  let abandoning: NodeJS.Timeout | undefined
  void asked.then((how) => {
    if (how !== 'restart') abandoning = setTimeout(() => process.exit(EXIT.interrupted), ABANDON_START_MS)
  })
  try {
    const daemon = await skippingRepeatedJoin(options, (chosen) =>
      startDaemon(chosen, { ...parts, log, logFile, onStop: (how) => setImmediate(() => stop(how)) }),
    )
    started.resolve(daemon)
    const { id, name, grid, addresses, api } = daemon
    log.info({ id, name, grid, addresses, api }, 'ready')
    // Node.js writes the cache only on a clean exit, which for a daemon may be weeks away or never happen.
    flushCompileCache()
    relaxHeapWhileBusy()
    if (notifySocket) (await import('./watchdog.ts')).notifySystemd(notifySocket, log)
    if (options.watchdogMs) (await import('./watchdog.ts')).startWatchdog(options.watchdogMs, log)
    const how = await asked
    clearTimeout(abandoning)
    log.info({ how }, 'stopping')
    setTimeout(() => process.exit(EXIT.failed), STOP_MS_MAX).unref()
    await daemon.stop(how)
    log.info({}, 'stopped')
    if (how !== 'restart' || isSignalled) return EXIT.ok
    return notifySocket ? EXIT_RESTART : replaceProcess(options)
  } catch (error) {
    if (options.isService) log.error({ error }, 'the daemon failed')
    throw error
  } finally {
    clearTimeout(abandoning)
    errorHandler.release()
    process.off('SIGINT', onSignal).off('SIGTERM', onSignal).off('SIGHUP', onHangUp)
  }
}

/** Starts the installed roost with the recorded flags. It keeps the process id, so any supervisor keeps track of it. */
function replaceProcess({ dataDir, watchdogMs }: DaemonOptions): number {
  const { execPath, execArgv, argv } = process
  const flags = ['--service', '--data', dataDir, ...(watchdogMs ? ['--watchdog', `${watchdogMs}ms`] : [])]
  process.execve?.(execPath, [execPath, ...execArgv, ...argv.slice(1, 2), 'up', ...flags], process.env)
  return EXIT_RESTART
}

/**
 * Calls `start` without the ticket if the node is already in its grid, so that a command line keeps working after the
 * ticket has been used or has expired. A node with an expired certificate tries the ticket first, because in a grid of
 * the first release it may have no other way back.
 */
async function skippingRepeatedJoin<Result>(
  options: DaemonOptions,
  start: (options: DaemonOptions) => Promise<Result>,
): Promise<Result> {
  const { ticket, ...joined } = options
  if (ticket === undefined || gridIn(options.dataDir)?.fingerprint !== parseTicket(ticket).fingerprint)
    return start(options)
  if (!hasExpired(join(options.dataDir, 'vo', 'node.crt'))) return start(joined)
  return start(options).catch((error: unknown) => {
    if (!NOT_REDEEMED.test(asRoostError(error).code)) throw error
    return start(joined)
  })
}

function hasExpired(certificate: string): boolean {
  try {
    return new X509Certificate(readFileSync(certificate)).validToDate.getTime() < Date.now()
  } catch {
    // Loading the credentials reports the damage.
    return false
  }
}
