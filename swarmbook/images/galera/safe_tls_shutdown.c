/*
  Preloaded into the server, so that Galera cannot write to a file descriptor that it has already closed.

  Galera 26.4.23 closes a socket before it calls SSL_shutdown, which writes 24 bytes to the same descriptor number. If
  another thread has opened a file or accepted a client in between, those bytes damage that file or connection.
  This library makes SSL_shutdown write nothing unless the descriptor is still the original socket.
*/
#define _GNU_SOURCE
#include <dlfcn.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/stat.h>

/* Declared here, so that the build does not need OpenSSL's headers. */
typedef struct ssl_st SSL;
int SSL_get_fd(const SSL *ssl), SSL_set_ex_data(SSL *ssl, int index, void *data);
void *SSL_get_ex_data(const SSL *ssl, int index), SSL_set_quiet_shutdown(SSL *ssl, int mode);
int CRYPTO_get_ex_new_index(int class_index, long argl, void *argp, void *on_new, void *on_dup, void *on_free);
#define CRYPTO_EX_INDEX_SSL 0

static int (*real_set_fd)(SSL *, int), (*real_shutdown)(SSL *);
static int inode_index;

__attribute__((constructor)) static void init(void)
{
  real_set_fd = dlsym(RTLD_NEXT, "SSL_set_fd");
  real_shutdown = dlsym(RTLD_NEXT, "SSL_shutdown");
  inode_index = CRYPTO_get_ex_new_index(CRYPTO_EX_INDEX_SSL, 0, NULL, NULL, NULL, NULL);
  unsetenv("LD_PRELOAD"); /* The state transfer scripts do not need this library. */
}

/* Return the inode number of a socket, or NULL if the descriptor is not an open socket. */
static void *socket_inode(int fd)
{
  struct stat status;
  return fstat(fd, &status) == 0 && S_ISSOCK(status.st_mode) ? (void *)(uintptr_t)status.st_ino : NULL;
}

int SSL_set_fd(SSL *ssl, int fd)
{
  return real_set_fd(ssl, fd) && SSL_set_ex_data(ssl, inode_index, socket_inode(fd));
}

int SSL_shutdown(SSL *ssl)
{
  void *original = SSL_get_ex_data(ssl, inode_index);
  if (original && original != socket_inode(SSL_get_fd(ssl)))
    SSL_set_quiet_shutdown(ssl, 1);
  return real_shutdown(ssl);
}
