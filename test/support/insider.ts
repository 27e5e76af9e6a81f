import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { privateKeyFromRaw } from '@libp2p/crypto/keys'
import type { Connection, Libp2p } from '@libp2p/interface'
import { multiaddr } from '@multiformats/multiaddr'
import { generateKey, loadKey, rawPrivateKey } from '../../node/keys/index.ts'
import { Exchange } from '../../node/net/framing/exchange.ts'
import { Authority } from '../../node/vo/authority.ts'
import { readAuthority } from '../../node/vo/check.ts'
import { makeOutsider } from '../node/net/outsider.ts'
import type { Machine } from './machine.ts'

/** Loads the grid's authority from its first machine, so that tests can issue certificates without an invitation. */
export async function authorityOf(machine: Pick<Machine, 'dataDir'>): Promise<Authority> {
  const file = (name: string): string => join(machine.dataDir, 'vo', name)
  const certificate = readAuthority(Uint8Array.from(readFileSync(file('authority.crt'))), Date.now())
  return new Authority(loadKey(file('authority.key'))!, certificate)
}

/** Creates a bare libp2p node with a valid certificate, to act as a misbehaving member. */
export async function makeInsider(
  machine: Machine,
  address: string,
): Promise<{ insider: Libp2p; connect: () => Promise<Connection> }> {
  const key = generateKey()
  const authority = await authorityOf(machine)
  const certificate = await authority.issue({ role: 'node', publicKey: key.publicKey }, { wallMs: Date.now() })
  const insider = await makeOutsider(privateKeyFromRaw(rawPrivateKey(key)))
  const connect = async (): Promise<Connection> => {
    const connection = await insider.dial(multiaddr(address), { force: true })
    const stream = await connection.newStream('/roost/admission/2')
    const exchange = new Exchange(stream, { messageBytesMax: 32_768, timeoutMs: 10_000 })
    exchange.write({ certificates: [certificate] })
    await exchange.read()
    exchange.write(null)
    exchange.close()
    return connection
  }
  return { insider, connect }
}
