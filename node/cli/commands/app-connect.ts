import { ANY_OWNER, RoostError } from '../../../overlay/index.ts'
import { noteOwnService, parseCount } from '../../../lib/terminal/index.ts'
import type { TunnelLine } from '../../api/index.ts'
import type { Flags } from '../action.ts'
import { withNames } from '../named-keys.ts'
import type { Session } from '../session.ts'
import { localOwnerId, ownedName } from './app-owner.ts'
import { fetchNodeNames } from './nodes.ts'

/** `roost app connect [OWNER/]NAME [PORT]`: forwards a local port to an application until interrupted. */
export async function connectApplication(
  session: Session,
  [text, port]: readonly string[],
  flags: Flags,
): Promise<void> {
  const { linesOf } = await import('../../client/index.ts')
  const { output } = session
  const wanted = port === undefined ? 0 : parseCount(port, 'the port', { min: 0, max: 65_535 })
  const { name, owner: named } = await ownedName(session, text!)
  const names = await fetchNodeNames(session)
  const response = await session.fetch(`/applications/${encodeURIComponent(name)}/tunnel`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ port: wanted, owner: named, anyUser: flags['anyUser'] }),
  })
  for await (const text of linesOf(response.body)) {
    const line = JSON.parse(text) as TunnelLine
    output.record(line)
    if (line.type === 'listening') {
      const owner = line.owner ?? named ?? ANY_OWNER
      if (owner === (await localOwnerId(session))) noteOwnService(session, name)
      const ownerName = await withNames(owner, session)
      output.line(`127.0.0.1:${line.port}`)
      output.progress(
        `forwarding to ${owner}/${name}; ${ownerName === owner ? '' : `its owner is ${ownerName}; `}press Ctrl-C to stop`,
      )
    } else if (line.type === 'connected')
      output.progress(`connected to ${names.get(line.node) ?? 'node'} (${line.node})`)
    else if (line.type === 'failed')
      output.progress(
        `connection failed: ${line.message} (${line.code})${line.code === 'DENIED' && line.hint ? `; ${line.hint}` : ''}`,
      )
  }
  throw new RoostError('CONNECTION_LOST', 'the daemon closed the tunnel', {
    hint: 'check that it is running with `roost status`',
  })
}
