import { spawn } from 'node:child_process'
import { repeat } from '../../lib/common/index.ts'
import type { Log } from '../../overlay/contract/index.ts'

/**
 * Lets another process notice that the daemon's event loop has stopped. The daemon writes heartbeats to a small helper.
 * Under systemd the helper forwards them (sd_notify(3)), because Node.js cannot open a Unix datagram socket. Elsewhere
 * the helper kills a silent daemon itself, so that launchd or a container engine restarts it.
 */

/** Short enough that a stall is measured almost from its start. */
const HEARTBEAT_MS = 1_000

const FORWARD_IN_PERL = String.raw`use Socket; socket my $out, AF_UNIX, SOCK_DGRAM, 0 or exit 1;
  send $out, $_, 0, pack_sockaddr_un($ENV{NOTIFY_SOCKET} =~ s/^@/\0/r) while <STDIN>`
/** systemd-notify is the fallback, because it costs a process per message and can lose messages before systemd 246. */
const FORWARD = 'perl -e "$1" || while read -r state; do systemd-notify "$state"; done'

/** Counts silent seconds instead of reading a clock, so that a suspended machine does not look like a hang. */
const KILL_IF_SILENT = String.raw`my ($daemon, $limit) = @ARGV;
  for (my $silent = 0; $silent < $limit; $silent++) {
    next if select(my $input = "\1", undef, undef, 1) < 1;
    sysread STDIN, my $heartbeats, 4096 or exit;
    $silent = -1;
  }
  getppid == $daemon and kill KILL => $daemon and warn "roost: killed the daemon, which was unresponsive for $limit s\n"`

/** Tells systemd that the daemon is ready, and keeps its watchdog from firing. */
export function notifySystemd(socket: string, log: Log): void {
  sendHeartbeats('/bin/sh', ['-c', FORWARD, 'roost-notify', FORWARD_IN_PERL], { NOTIFY_SOCKET: socket }, log)
}

/** Has this process killed if its event loop stops for `limitMs`. */
export function startWatchdog(limitMs: number, log: Log): void {
  sendHeartbeats('perl', ['-e', KILL_IF_SILENT, String(process.pid), String(Math.ceil(limitMs / 1_000))], {}, log)
}

/** Runs a helper until this process exits, and replaces it if it dies. */
function sendHeartbeats(program: string, args: readonly string[], env: NodeJS.ProcessEnv, log: Log): void {
  let send: ((line: string) => void) | undefined
  let hasWarned = false
  const beat = (): void => {
    if (send) return send('WATCHDOG=1\n')
    const helper = spawn(program, args, {
      stdio: ['pipe', 'ignore', 'inherit'],
      env: { PATH: `${process.env['PATH']}:/usr/bin:/bin`, ...env },
    })
    helper.on('close', () => (send = undefined)).unref()
    helper.on('error', (error) => {
      if (!hasWarned) log.warn({ error }, `the watchdog cannot run ${program}`)
      hasWarned = true
    })
    helper.stdin.on('error', () => {}).write('READY=1\n')
    send = (line) => void (helper.stdin.writableNeedDrain || helper.stdin.write(line))
  }
  beat()
  repeat(beat, HEARTBEAT_MS)
}
