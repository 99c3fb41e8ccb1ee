CFLAGS ?= -O2
override CFLAGS += -std=c23 -D_GNU_SOURCE -pthread -Wall -Wextra
LDLIBS = -lnats -pthread

OBJECTS = client.o watch.o lock.o

example: main.o $(OBJECTS)
	$(CC) $(LDFLAGS) -o $@ $^ $(LDLIBS)

main.o $(OBJECTS): kvorum.h request.h

.PHONY: clean
clean:
	rm -f example *.o
