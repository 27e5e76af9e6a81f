export { bytesToSign, createCrypto, sha256 } from './crypto.ts'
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
export { peerIdOf, publicKeyOf } from './peer-id.ts'
export { createRuntime, systemRng } from './runtime.ts'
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
