import { isIP } from 'node:net'
import { hostname } from 'node:os'
import { join, resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { RoostError } from '../../../../overlay/index.ts'
import { browserCommands, openBrowser, parseCount, redirectPage } from '../../../../lib/terminal/index.ts'
import { chosenDaemonIn, writeFileAtomic } from '../../../data/index.ts'
import type { ConsoleLink, ConsoleListener } from '../../../api/index.ts'
import type { Flags } from '../../action.ts'
import { send } from '../../request.ts'
import type { Session } from '../../session.ts'
import { guestConsole, runGuestConsole, stopGuestConsole } from './guest-console.ts'

/** `roost ui`: opens the web console. If it does not open a browser, it prints only the link on stdout. */
export async function ui(session: Session, _args: readonly string[], flags: Flags): Promise<void> {
  if (flags['serve']) await runGuestConsole(session)
  else if (flags['stop']) await stop(session)
  else await open(session, flags)
}

async function open(session: Session, flags: Flags): Promise<void> {
  const { output, host } = session
  const listener = await listenerOf(session, flags)
  const { dataDir } = await session.location()
  const server = chosenDaemonIn(dataDir) ? await guestConsole(session) : session
  const commands = flags['print'] ? [] : browserCommands(host.env, process.platform)
  const createLink = (isForOwnUser: boolean): Promise<ConsoleLink> =>
    send(server, 'POST', '/console/links', { listener, isForOwnUser })
  let link = await createLink(commands.length > 0)
  if (link.endedCount > 0) output.progress(`the console has moved, which ${loggedOut(link.endedCount)}`, 'warning')
  // Other users can read a browser's arguments, so a link that they could use goes into a private file.
  const isOpened =
    commands.length > 0 &&
    (await openBrowser(commands, link.isForOwnUser ? link.url : await writeRedirect(dataDir, link.url), host.env))
  if (!isOpened && link.isForOwnUser) link = await createLink(false)
  const { url, port, expiresAtMs } = link
  output.document({ url, port, expiresAtMs, isOpened })
  const { origin, protocol, host: address } = new URL(url)
  if (isOpened) {
    output.line(`opened ${origin} in your browser`)
    return output.progress('if it does not appear, get a link with `roost ui --print`')
  }
  output.line(url)
  output.progress(
    `${flags['print'] ? '' : 'cannot open a browser here, so open that link yourself; '}the link logs in as you; it works once, within ${Math.round((expiresAtMs - Date.now()) / 60_000)} minutes`,
  )
  if (protocol === 'http:' && (host.env['SSH_CONNECTION'] || !flags['print'])) {
    const login = [host.env['USER'], hostname()].filter(Boolean).join('@')
    output.progress(`if your browser is on another machine, first run there: ssh -N -L ${port}:${address} ${login}`)
  }
}

async function stop(session: Session): Promise<void> {
  const { dataDir } = await session.location()
  const reply = await (chosenDaemonIn(dataDir)
    ? stopGuestConsole(session)
    : send<{ endedCount: number }>(session, 'DELETE', '/console'))
  session.output.document(reply)
  session.output.line(`the console is stopped${reply.endedCount > 0 ? `, which ${loggedOut(reply.endedCount)}` : ''}`)
}

/** Merges the flags over the `ui` setting. Returns undefined if neither says anything, which keeps an open listener. */
async function listenerOf(session: Session, flags: Flags): Promise<ConsoleListener | undefined> {
  const { ui: configured = {} } = await session.settings()
  const flag = <Value>(name: string, parse: (text: string) => Value): Value | undefined =>
    flags[name] === undefined ? undefined : parse(String(flags[name]))
  const listener = {
    listen: flag('listen', parseAddress) ?? configured.listen,
    port: flag('port', (text) => parseCount(text, '--port', { min: 0, max: 65_535 })) ?? configured.port,
    url: flag('url', String) ?? configured.url,
    tlsCert: flag('tlsCert', resolve) ?? configured['tls-cert'],
    tlsKey: flag('tlsKey', resolve) ?? configured['tls-key'],
  }
  return Object.values(listener).some((value) => value !== undefined) ? listener : undefined
}

function parseAddress(text: string): string {
  if (text === 'localhost') return '127.0.0.1'
  if (isIP(text)) return text
  throw new RoostError('USAGE', `--listen: expected an IP address, got "${text}"`, {
    hint: 'for example, use `--listen 0.0.0.0 --port 8443`',
  })
}

function loggedOut(count: number): string {
  return `logged out ${count} ${count === 1 ? 'browser' : 'browsers'}`
}

/** Writes a private page that leads to a link, and returns the page's URL. */
async function writeRedirect(directory: string, link: string): Promise<string> {
  const file = join(directory, 'console-login.html')
  await writeFileAtomic(file, redirectPage(link, 'Open the roost console'), { mode: 0o600 })
  return pathToFileURL(file).href
}
