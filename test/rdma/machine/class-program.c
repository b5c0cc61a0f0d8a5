/* Captures RoCE v2 packets on all interfaces, and prints "class SOURCE CLASS" whenever the traffic class of a source's writes changes. */
#include <arpa/inet.h>
#include <linux/if_ether.h>
#include <netinet/ip.h>
#include <netinet/udp.h>
#include <stdio.h>
#include <sys/socket.h>

enum { ROCE_PORT = 4791, WRITE_FIRST = 6 };

int main(void) {
  int capture = socket(AF_PACKET, SOCK_DGRAM, htons(ETH_P_IP));
  if (capture < 0) return puts("failed to capture"), 1;
  struct {
    struct ip ip;
    struct udphdr udp;
    unsigned char opcode;
  } packet;
  struct ip last = {0};
  while (recv(capture, &packet, sizeof packet, 0) > 0) {
    if (packet.ip.ip_p != IPPROTO_UDP || ntohs(packet.udp.dest) != ROCE_PORT || packet.opcode != WRITE_FIRST) continue;
    if (packet.ip.ip_src.s_addr == last.ip_src.s_addr && packet.ip.ip_tos == last.ip_tos) continue;
    last = packet.ip;
    printf("class %s %d\n", inet_ntoa(last.ip_src), last.ip_tos);
    fflush(stdout);
  }
  return 1;
}
