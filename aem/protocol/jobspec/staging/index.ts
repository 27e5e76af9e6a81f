export { EARLIER_JOBS_MAX, earlierJobFor, readEarlierJobs, RUN_LABELS, SAME_ELEMENT } from './earlier-jobs.ts'
export {
  folderOrder,
  folderOrderOf,
  isInPlace,
  readFolderFields,
  SHARED_ATTRIBUTE,
  SHARED_NAME_CHARS_MAX,
  sharedNeed,
  type FolderFields,
  type FolderOrder,
  type Snapshot,
} from './folder.ts'
export { isSystemDirectory, pathsOverlap } from '../../../../overlay/index.ts'
export { MOUNTS_ATTRIBUTE, mountsShape, readMounts, type JobMount } from './mounts.ts'
export { readRemoteFiles, sandboxFileOf, sandboxUrl, type RemoteFile, type SandboxFile } from './remote-files.ts'
export {
  FILE_URL,
  FTP_URL,
  isFileServerUrl,
  isStagingUrl,
  publicUrl,
  serverOf,
  SFTP_URL,
  URL_CHARS_MAX,
  urlBelow,
  WEB_URL,
} from './staging-urls.ts'
export {
  checkTransfers,
  loginsShape,
  readTransfers,
  stagingUrlsOf,
  transfersOf,
  variantsOf,
  type Login,
  type Logins,
  type Transfers,
} from './transfers.ts'
export {
  checkVolumes,
  destinationOf,
  readDestination,
  readOpenVolumes,
  volumeInputsOf,
  type VolumePath,
  volumePathOf,
  VOLUMES_COUNT_MAX,
  volumesOf,
} from './volume-files.ts'
export { grantedPathsOf } from './granted-paths.ts'
