package console

func (s *Server) routeTransactions() {}
