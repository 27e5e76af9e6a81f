export { findStream, type FindEvent, type FindQuery } from './find.ts'
export { fetchFor, versionGuardFor, loadGuestClient, loadParentJob } from './daemon-fetch.ts'
export { linesOf } from '../../lib/terminal/index.ts'
export { keyringOf, listVolumeKeys } from './keyring.ts'
export { requestInvite } from './invite.ts'
export { describeProcess, isSameProcess, type ProcessIdentity } from './process-identity.ts'
export { fetchStatus, fetchSubmitNode, signAsUser, signerFor } from './sign.ts'
export { socketFetch, type SocketFetchOptions } from './socket-fetch.ts'
export {
  DAEMON_NODE_FLAGS,
  describeFailedPlugins,
  makeDataDir,
  startDaemon,
  type StartedDaemon,
} from './start-daemon.ts'
export { stopDaemon, waitUntilGone } from './stop-daemon.ts'
export { nativeResponse } from './socket-response.ts'
export { jobFetch } from './job-fetch.ts'
export { watchStream, type WatchEvent } from './watch.ts'
export { API_LOG_NAME, API_SOCKET_NAME, startHelper } from './start-helper.ts'
export { SocketResponse } from './socket-response.ts'
export type { ParentJobClient } from './parent-job.ts'
export { requireSameVersion, versionMismatch } from './version-check.ts'
