/* address: HOST:PORT, where HOST is a name, an IPv4 address, or an IPv6 address in brackets. */
#ifndef QFS_REPLICA_ADDRESS_H
#define QFS_REPLICA_ADDRESS_H

#include <stddef.h>
#include <sys/socket.h>

/* How messages about another machine name a fault of the resolver. */
#define ADDRESS_UNRESOLVED "its name does not resolve"
#define ADDRESS_RESOLVER_IS_SLOW ADDRESS_UNRESOLVED " yet: the name server is slow or silent"

/* How messages about another member name a likely fault of its address. */
#define ADDRESS_IF_NAT "if it is behind NAT, give it the setting advertise"

enum { ADDRESS_HOST_TEXT_SIZE = 48 }; /* of an address in digits, with its brackets */

struct address {
    char host[256]; /* without brackets */
    char port[6];
};

int address_parse(const char *text, struct address *out); /* QE_INVAL */
/* Takes the first address of a list with commas, and moves `list` behind it. False: it is empty. */
bool address_take_next(const char **list, char *out, size_t size);
/* If HOST is written in digits: the address itself, without asking anybody. */
bool address_literal(const struct address *a, struct sockaddr_storage *out);
/* Whether both texts are HOST:PORT in digits, with different hosts, neither of which is loopback. `host` then gets that of `seen`. */
bool address_seems_translated(const char *own, const char *seen, char host[ADDRESS_HOST_TEXT_SIZE]);
bool address_is_any(const struct sockaddr *sa);  /* 0.0.0.0, [::]: good for listening only */
bool address_is_link_local(const struct sockaddr *sa); /* of IPv6 */
bool address_error_is_local(int error); /* this errno of connect says that we have no route, or lack the family */
/* Before `fd` connects to `sa`, or listens there: its packets stay small enough for any tunnel, in both directions. */
void address_limit_packets(int fd, const struct sockaddr *sa);
unsigned address_port(const struct sockaddr_storage *sa);
void address_set_port(struct sockaddr_storage *sa, unsigned port);
void address_of_peer(int fd, char out[ADDRESS_HOST_TEXT_SIZE]); /* the other side of a socket, in digits and without its port; or "?" */
void address_text(const struct sockaddr *sa, char *out, size_t size); /* as it is parsed; IPv4 in IPv6 as IPv4 */

#endif
