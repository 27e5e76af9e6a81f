import 'reflect-metadata'
import { createPrivateKey, generateKeyPairSync } from 'node:crypto'
import type { KeyObject } from 'node:crypto'
import { readFileSync } from 'node:fs'
import * as x509 from '@peculiar/x509'
import { importPublicKey, type Key } from '../../../node/keys/index.ts'
import { DAY_MS } from './grid.ts'
import type { TestMachine } from './grid.ts'

/** The fields of a roost certificate. Each test changes one. */
export interface Parts {
  readonly issuerName: string
  readonly signingKey: KeyObject
  readonly subject: string
  readonly publicKey: Uint8Array
  readonly uris: readonly string[]
  readonly isAuthority: boolean
  readonly fromMs: number
  readonly untilMs: number
  readonly extensions?: readonly x509.Extension[]
}

/**
 * Loads the authority's private key, as an intruder could. Malformed certificates must be rejected even with its
 * signature.
 */
export function authorityKeyOf(first: TestMachine): KeyObject {
  return createPrivateKey(readFileSync(first.data.file('vo/authority.key')))
}

/** Returns the fields of a valid node certificate for `holder`, for a test to modify. */
export function goodParts(first: TestMachine, holder: TestMachine, nowMs: number): Parts {
  return {
    issuerName: 'quiet-heron',
    signingKey: authorityKeyOf(first),
    subject: holder.nodeKey.id,
    publicKey: holder.nodeKey.publicKey,
    uris: [`roost:node:${holder.nodeKey.id}`],
    isAuthority: false,
    fromMs: nowMs,
    untilMs: nowMs + 10 * DAY_MS,
  }
}

export async function certificateOf(parts: Parts): Promise<Uint8Array> {
  const certificate = await x509.X509CertificateGenerator.create({
    serialNumber: '01',
    subject: [{ CN: [parts.subject] }],
    issuer: [{ CN: [parts.issuerName] }],
    notBefore: new Date(parts.fromMs),
    notAfter: new Date(parts.untilMs),
    signingAlgorithm: 'Ed25519',
    signingKey: parts.signingKey.toCryptoKey('Ed25519', false, ['sign']),
    publicKey: importPublicKey(parts.publicKey).toCryptoKey('Ed25519', true, ['verify']),
    extensions: [
      ...(parts.extensions ?? []),
      new x509.BasicConstraintsExtension(parts.isAuthority, undefined, true),
      ...(parts.uris.length === 0
        ? []
        : [new x509.SubjectAlternativeNameExtension(parts.uris.map((value) => ({ type: 'url' as const, value })))]),
    ],
  })
  return new Uint8Array(certificate.rawData)
}

/** Signs a certificate with another key than its holder's, as the authority did up to release 0.4. */
export function issuedBy(
  issuer: Key,
  holder: Key,
  { role, name, wallMs }: { readonly role: 'node' | 'member'; readonly name: string; readonly wallMs: number },
): Promise<Uint8Array> {
  return certificateOf({
    issuerName: 'a grid',
    signingKey: issuer.privateKey,
    subject: name,
    publicKey: holder.publicKey,
    uris: [`roost:${role}:${holder.id}`],
    isAuthority: false,
    fromMs: wallMs,
    untilMs: wallMs + 30 * DAY_MS,
  })
}

export function someKey(): KeyObject {
  return generateKeyPairSync('ed25519').privateKey
}
