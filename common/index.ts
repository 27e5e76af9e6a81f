export { DiskCipher } from './disk-cipher.ts'
export { mailMessage } from './mail-message.ts'
export { pipeToCommand } from './pipe-to-command.ts'
export { PermanentDeliveryError, postWebhook } from './webhook.ts'
