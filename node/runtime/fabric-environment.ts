/** Sets the environment variables that libfabric and its dependencies read when they are loaded. */
export function prepareFabricEnvironment(): void {
  // The library of another provider would install signal handlers, and terminate this process on SIGTERM.
  process.env['IPATH_NO_BACKTRACE'] ??= '1';
  // Each endpoint would otherwise reserve 70 MB for receiving messages, which are not used here.
  process.env['FI_OFI_RXM_MSG_RX_SIZE'] ??= '8';
}
