export { bytesToSign, createCrypto } from './crypto.ts'
export { loadKey, loadOrCreateKey, readPrivateFile } from './key-file.ts'
export {
  deriveKey,
  generateKey,
  importPublicKey,
  keyFromPem,
  keyFromSeed,
  pemOf,
  rawPrivateKey,
  rawPublicKey,
  spkiOf,
} from './key.ts'
export type { Key } from './key.ts'
export { sha256 } from './node-primitives.ts'
export { peerIdOf, publicKeyOf } from './peer-id.ts'
export type { Primitives, Signer } from './primitives.ts'
export { createRuntime, createRuntimeOn } from './runtime.ts'
export {
  loadMemberCertificate,
  loginDirectory,
  MEMBER_FILE,
  memberIdOf,
  membershipsOf,
  openUser,
  removeLogin,
  removeMemberCertificate,
  signStatement,
  storeMemberCertificate,
  userIn,
} from './user.ts'
export type { User } from './user.ts'
export { SSH_NAMESPACE, sshSignerOf, withSshKeys } from './ssh-signature.ts'
export { pairSecretsOf } from './pair-secrets.ts'
